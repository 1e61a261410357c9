// A lock. A caller waits until the current holder releases it, or has held it for a minute.
//   troupe call Mutex/printer acquire '"ann"'                        returns when Ann has the lock
//   troupe call Mutex/printer release '"ann"'
//   troupe send Printout '{"document":"letter"}'                     holds the lock for ten seconds

export const Mutex = act(class {
  holder: string | null = null;
  #expiry: number | undefined;

  /** Calls of `acquire` run one at a time, so they get the lock in arrival order. */
  async acquire(holder: string): Promise<void> {
    await until(() => this.holder === null);
    this.holder = holder;
    this.#expiry = setTimeout(() => this.release(holder), 60_000);
  }

  /** Ignores a holder whose time has expired. */
  release(holder: string): void {
    if (holder !== this.holder) return;
    clearTimeout(this.#expiry);
    this.holder = null;
  }
}, { concurrent: ["release"] });

/** Prints a document while holding the lock. */
export const Printout = act<{ document: string }>(async (_self, { outbox }) => {
  const { document } = await receive<{ document: string }>(m => m.document);
  const printer = remote(Mutex, "printer");
  const holder = crypto.randomUUID();
  await printer.acquire(holder);
  try {
    send(outbox, `printing ${document}`);
    await sleep("10s");
  } finally {
    await printer.release(holder);
  }
});
