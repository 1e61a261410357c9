// A counter per name. This daemon has one instance per key, created by the first message with that key.

export type Add = { type: "add"; name: string; amount: number };
export type Total = { type: "total"; name: string; total: number };

export const Counter = act<Add>((self, { outbox }) =>
  withState(() => 0, total =>
    whileLoop(() =>
      waitFor((m: Add) => m.type === "add", add =>
        sequence(() => [
          modifyState(total, computeState([add], m => n => n + m.amount)),
          send(outbox, computeState([total, add], (n, m): Total => ({ type: "total", name: m.name, total: n }))),
        ]),
      ),
    ), { as: "total" },
  ),
  { daemon: true, key: m => m.name },
);
