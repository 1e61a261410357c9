// `upgrade`. Programs of editions 1 and 2 can import it too, so it depends on no other file of the API.

const scheduler = native("scheduler");

export function upgrade(): Promise<void> {
  return scheduler("awaitUpgrade");
}
