import * as v from "valibot";

const Account = v.object({
  email: v.pipe(v.string(), v.trim(), v.email()),
  age: v.optional(v.pipe(v.number(), v.minValue(18)), 18),
  roles: v.array(v.picklist(["admin", "guest"])),
});

export function use(round) {
  const results = [v.parse(Account, { email: " ann@example.com ", roles: ["guest"] })];
  try {
    v.parse(Account, { email: "ann", age: round, roles: ["root"] });
  } catch (error) {
    results.push(error instanceof v.ValiError, error.message, v.flatten(error.issues));
  }
  // The setting must still apply in the next round.
  v.setGlobalMessage(`invalid after round ${round}`);
  return results;
}
