// Describes the place for which code is generated, and chooses among the rules and names that are valid there.

import { NAMES, Scope } from "./scope.mjs";

/**
 * @typedef {import("../syntax.mjs").Text} Text
 * @typedef {import("./scope.mjs").Type} Type
 *
 * @typedef {object} Settings The same for a whole program.
 * @property {import("../random.mjs").Random} random
 * @property {string[]} names The names to declare. Repeated entries are more likely.
 * @property {boolean} isStandard False in a restricted program.
 * @property {boolean} assignsConstants
 *
 * @typedef {object} Permissions What the enclosing function allows.
 * @property {boolean} [canAwait]
 * @property {boolean} [canYield]
 * @property {boolean} [canReturn]
 * @property {boolean} [hasThis] Also allows `new.target`.
 * @property {boolean} [hasSuper]
 * @property {boolean} [hasArguments]
 * @property {string[]} jumps The valid `break` and `continue` statements.
 *
 * @typedef {object} Context
 * @property {Settings} settings
 * @property {import("../random.mjs").Random} random
 * @property {Scope} scope
 * @property {Permissions} permissions
 * @property {string[]} privateNames
 * @property {number} size Roughly the number of constructs to generate.
 */

/**
 * A weight, and a function that returns something falsy if the rule does not apply.
 * @typedef {[number, (context: Context, argument?: any) => Text | false | undefined]} Rule
 */

/** @type {(context: Context, rules: Rule[], argument?: unknown) => Text} One rule must apply everywhere. */
export function choose(context, rules, argument) {
  let total = 0;
  for (const rule of rules) total += rule[0];
  for (;;) {
    let remaining = context.random.fraction() * total;
    const generated = rules.find(rule => (remaining -= rule[0]) < 0)?.[1](context, argument);
    if (generated) return generated;
  }
}

/** @type {(context: Context, size: number, scope: Scope) => Context} Spreading would take a fifth of the generator's time. */
const derive = ({ settings, random, permissions, privateNames }, size, scope) =>
  ({ settings, random, scope, permissions, privateNames, size });

/** @type {(context: Context, divisor: number) => Context} */
export const divide = (context, divisor) => derive(context, context.size / divisor, context.scope);

/** @type {(context: Context, kind?: Scope["kind"]) => Context} */
export const enter = (context, kind = "block") => derive(context, context.size, new Scope(context.scope, kind));

/** @type {(context: Context, permissions: Partial<Permissions>) => Context} */
export const permit = (context, permissions) => ({ ...context, permissions: { ...context.permissions, ...permissions } });

/** @type {(context: Context, min: number, max: number) => string[]} Draws names, and drops repetitions. */
export const distinctNames = ({ random, settings }, min, max) => [
  ...new Set(random.list(min, max, () => random.pick(settings.names))),
];

/** @type {(context: Context, type: Type) => string | undefined} Picks a variable, rarely one in its dead zone. */
export function readable({ random, scope }, type) {
  const allowsEarly = random.chance(0.06);
  return random.pick(NAMES[type].filter(name => scope.resolve(name) && (allowsEarly || !scope.isEarly(name))));
}

/** @type {(context: Context, type: Type) => string | undefined} */
export function writable(context, type) {
  const name = readable(context, type);
  if (!name || !context.scope.resolve(name).isConstant) return name;
  return context.settings.assignsConstants && context.random.chance(0.3) ? name : undefined;
}
