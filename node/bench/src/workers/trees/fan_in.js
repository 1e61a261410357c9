// One of many senders. Forwards each message to the gatherer.
export const FanSender = act(() =>
  whileLoop(() => waitFor(m => m.type === "PASS", pass => send(FanGatherer, { type: "PASSED" }))),
  { daemon: true, key: m => m.sender },
);

// Counts the forwarded messages.
export const FanGatherer = act(() =>
  withState(() => 0, gathered =>
    whileLoop(() => waitFor(m => m.type === "PASSED", () => modifyState(gathered, g => g + 1))),
  ),
  { daemon: true },
);
