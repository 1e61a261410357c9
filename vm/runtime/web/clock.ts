// The time stamps of events and files, which a module may create while it loads.

const isDeploying = native("isDeploying");

/** Returns 0 at deploy time, when there is no clock. */
export function timeStamp(): number {
  return isDeploying() ? 0 : Date.now();
}
