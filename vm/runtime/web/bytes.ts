// Joins any number of buffers.

/** The most arguments for one call of `joinBytes`. */
const JOINED_MAX = 1024;

export function joinAll(sources: BufferSource[]): ArrayBuffer {
  if (sources.length <= JOINED_MAX) return runtime.joinBytes(...sources);
  const groups: ArrayBuffer[] = [];
  for (let at = 0; at < sources.length; at += JOINED_MAX) groups.push(joinAll(sources.slice(at, at + JOINED_MAX)));
  return joinAll(groups);
}
