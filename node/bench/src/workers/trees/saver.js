// A counter that the benchmark migrates to `saver_next.js` while it runs.
export const Saver = act(() =>
  withState(() => 0, total =>
    whileLoop(() =>
      waitFor(m => m.type === "ADD", add =>
        modifyState(total, computeState([add], a => t => t + a.amount)),
      ),
    ), { as: "total" },
  ),
  { daemon: true, key: m => m.saver },
);
