// Forwards at most five messages per second. The others wait in the mailbox.
//   troupe call Mailer post '{"to":"ann"}'
//   troupe outbox Mailer

type Mail = { to: string };

export const Mailer = act(class {
  #outbox: Troupe.Address<Mail>;

  constructor(_self: Troupe.Address, { outbox }: Troupe.Context) {
    this.#outbox = outbox;
  }

  /** Handlers run one at a time, so the pause delays the next mail. */
  async post(mail: Mail): Promise<void> {
    send(this.#outbox, mail);
    await sleep("200ms");
  }
});
