// Saves a document after two seconds without changes, instead of on every keystroke.
//   troupe call Draft/letter change '"Dear"'                         repeat several times
//   troupe outbox Draft/letter                                       shows the last text

export const Draft = act(class {
  #outbox: Troupe.Address<{ save: string }>;
  #timer: number | undefined;

  constructor(_self: Troupe.Address, { outbox }: Troupe.Context) {
    this.#outbox = outbox;
  }

  change(text: string): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => send(this.#outbox, { save: text }), 2000);
  }
});
