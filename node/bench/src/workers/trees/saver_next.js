// The next version of `saver.js`. Its extra state counts the adds since the migration.
export const Saver = act(() =>
  withState(() => 0, total =>
    withState(() => 0, counted =>
      whileLoop(() =>
        waitFor(m => m.type === "ADD", add =>
          sequence([
            modifyState(total, computeState([add], a => t => t + a.amount)),
            modifyState(counted, c => c + 1),
          ]),
        ),
      ), { as: "counted" },
    ), { as: "total" },
  ),
  { daemon: true, key: m => m.saver },
);
