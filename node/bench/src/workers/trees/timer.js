// Waits for the given delay, and completes with its lateness in milliseconds of shard time.
export const Timer = act((self, { complete }) =>
  waitFor(() => true, start =>
    withState(() => now(), began =>
      sequence([
        delay(readState(start, s => s.ms)),
        complete(computeState([began, start], (b, s) => now() - b - s.ms)),
      ]),
    ),
  ),
);
