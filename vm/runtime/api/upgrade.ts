// `upgrade`, the point at which a run moves to the deployed program.

const scheduler = native("scheduler");

export function upgrade(): Promise<void> {
  return scheduler("awaitUpgrade");
}
