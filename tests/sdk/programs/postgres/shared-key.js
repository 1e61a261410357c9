// Sends one explicit key to several services, which only a command tree can do.

export const SharedKey = act((self, { config, complete }) => forEach(
  config,
  (name, { done }) => call(readState(name, it => worker(it)), { type: "save", args: [-2] }, done, { key: "same" }),
  { results: replies => complete(readState(replies, all => all.map(({ line }) => line))) },
));
