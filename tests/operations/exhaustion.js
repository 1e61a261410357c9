// The workers of exhaustion.py.

export const Waiter = act(async () => receive());

export const Images = act(async (self, { outbox }) => {
  for (let number = 0; number < 10; number++) {
    send(outbox, { png: "A".repeat(2e6) });
    await sleep(0);
  }
  return "done";
});

export const Hoarder = act(class {
  text = "";
  fill() {
    this.text += "line of a report ".repeat(1000);
  }
});
