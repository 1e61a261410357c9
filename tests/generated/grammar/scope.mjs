// Tracks the names that are in scope, and the declarations that the language allows there.
//
// A name always holds the same type, as a variable and as a property. Programs therefore do useful work whichever
// declaration a name resolves to, and never convert a function or an error to text, which engines may word differently.

/**
 * @typedef {keyof typeof NAMES} Type
 * @typedef {{ isLexical: boolean, isConstant: boolean, isReady: boolean }} Binding
 */

export const NAMES = {
  value: ["a", "b", "c"],
  function: ["f", "g"],
  object: ["o"],
  // A script treats an undeclared capitalized name as an address, and shrinking removes declarations.
  class: ["k", "m"],
  async: ["h"],
  generator: ["s"],
  asyncGenerator: ["t"],
};

const TYPES = new Map(Object.entries(NAMES).flatMap(([type, names]) => names.map(name => [name, type])));

/** @type {(name: string) => Type} */
export const typeOf = name => TYPES.get(name.replace("#", ""));

export class Scope {
  /** @type {Map<string, Binding>} */
  bindings = new Map();

  /**
   * @param {Scope | undefined} parent
   * @param {"block" | "parameters" | "body" | "module"} kind A "body" and a "module" receive `var` declarations.
   */
  constructor(parent, kind) {
    this.parent = parent;
    this.kind = kind;
  }

  /** @type {(name: string, properties?: Partial<Binding>) => void} */
  declare(name, properties) {
    this.bindings.set(name, { isLexical: true, isConstant: false, isReady: false, ...properties });
  }

  /** @param {string[]} names Variables whose declaration has been generated, so that later code can read them. */
  initialize(names) {
    for (const name of names) this.resolve(name).isReady = true;
  }

  /** @type {(name: string) => Binding | undefined} */
  resolve(name) {
    return this.bindings.get(name) ?? this.parent?.resolve(name);
  }

  /** @type {(name: string) => boolean} Whether code here would certainly run before the variable's initialization. */
  isEarly(name) {
    const binding = this.bindings.get(name);
    return binding ? !binding.isReady : !this.isDeferred && this.parent.isEarly(name);
  }

  /** @type {(name: string) => boolean} Whether a `var` here would pass no lexical declaration of its name. */
  allowsVar(name) {
    return !this.bindings.get(name)?.isLexical && (this.kind !== "block" || this.parent.allowsVar(name));
  }

  /** @param {string} name */
  declareVar(name) {
    if (this.kind === "block") this.parent.declareVar(name);
    else if (!this.bindings.has(name)) this.declare(name, { isLexical: false });
  }

  /** Whether the code in this scope runs later than the code around it. */
  get isDeferred() {
    return this.kind === "parameters";
  }
}
