// Ignores duplicate webhook events, and forwards the last event of each burst for an account.
//   troupe send Webhook '{"type":"changed","account":"ann","event":"e-1"}'     repeat several times
//   troupe outbox Refresh/ann                                                  shows it once, after five seconds

/** The `type` of an event names its handler, which receives the whole event. */
type Change = { type: "changed"; account: string; event: string };

export const Webhook = act(class {
  /** The ids of the last 1,000 events. */
  seen: string[] = [];

  changed(change: Change): void {
    if (!change.event || this.seen.includes(change.event)) return;
    this.seen.push(change.event);
    if (this.seen.length > 1000) this.seen.shift();
    send(Refresh, change);
  }
}, { key: m => m.account });

export const Refresh = act<Change>(async (_self, { outbox }) => {
  for (;;) {
    let last = await receive<Change>();
    // A burst ends after five quiet seconds, or after a minute if the events never pause.
    const deadline = Date.now() + 60_000;
    while (Date.now() < deadline) {
      const next = await receive<Change>({ timeout: Math.min(5000, deadline - Date.now()), otherwise: null });
      if (!next) break;
      last = next;
    }
    send(outbox, last);
  }
}, { daemon: true, key: m => m.account });
