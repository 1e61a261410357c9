// The state of compiling one function: its steps, its slots and its scopes.

import { FIXED_SLOTS, OUTER, UNSET, type Code, type Evaluate, type Frame, type Label, type Value } from "./code.ts";
import type { Node } from "./syntax.ts";

/** Creates a closure. `home` is the object whose prototype `super` refers to. */
export type Instantiate = (frame: Frame, home?: object) => Value;

/** The parts of the compiler that call each other. `name` is for an anonymous function or class. */
export interface Compilers {
  expression(unit: Unit, node: Node, name?: string): Evaluate;
  functionValue(unit: Unit, node: Node, name?: string): Instantiate;
  classValue(unit: Unit, node: Node, name?: string): Evaluate;
  /** The constructors of plain, async, generator and async generator functions. */
  constructors: FunctionConstructor[];
}

/** An array of variables: a frame, or the record of a block that closures capture separately in each loop iteration. */
export interface Holder {
  unit: Unit;
  parent: Holder | undefined;
  /** The position in the `OUTER` of inner functions. */
  depth: number;
  /** The slot of the frame that holds the record. */
  slot: number | undefined;
  blank: unknown[];
}

export interface Variable {
  /** `self` is the name of a function expression, and `function` that of a declaration in a block. */
  kind: "var" | "function" | "let" | "const" | "self";
  holder: Holder;
  slot: number;
  /** Whether the code that is compiled from now on can run only after the declaration. */
  isReady: boolean;
  isUsed?: true;
}

export interface Scope {
  parent: Scope | undefined;
  holder: Holder;
  variables: Map<string, Variable>;
  /** The object of a `with` statement. */
  object?: Variable;
  isSwitch?: true;
}

/** A statement that a jump can leave. */
export interface Exit {
  labels?: string[];
  end?: Label;
  next?: Label;
  /** Whether `break` needs a label to refer to it. */
  needsLabel?: boolean;
  hasIterator?: boolean;
  /** Emits the code that runs on the way out. */
  cleanUp?: () => void;
}

export const END: Label = { at: -1 };
export const nothing = (): undefined => undefined;

export class Unit {
  scope: Scope;
  exits: Exit[] = [];
  handler = END;
  isStrict: boolean;
  isAsyncGenerator = false;
  readonly reads = new Map<Variable, Evaluate>();
  private readonly frame: Holder;
  private readonly steps: Evaluate[] = [];
  private readonly ifTrue: Label[] = [];
  private readonly ifFalse: Label[] = [];
  private readonly ifThrown: Label[] = [];

  constructor(readonly compilers: Compilers, readonly source: string, outer?: Unit) {
    const parent = outer?.scope.holder;
    const blank = Array.from({ length: FIXED_SLOTS });
    this.frame = { unit: this, parent, depth: parent ? parent.depth + 1 : 0, slot: undefined, blank };
    this.scope = { parent: outer?.scope, holder: this.frame, variables: new Map() };
    this.isStrict = outer?.isStrict ?? false;
  }

  expression(node: Node, name?: string): Evaluate {
    return this.compilers.expression(this, node, name);
  }

  temporary(): number {
    return this.frame.blank.push(undefined) - 1;
  }

  /** Adds a step. Without labels, the next step follows it. */
  emit(step: Evaluate, ifTrue?: Label, ifFalse?: Label): void {
    const next = { at: this.steps.push(step) };
    this.ifTrue.push(ifTrue ?? next);
    this.ifFalse.push(ifFalse ?? next);
    this.ifThrown.push(this.handler);
  }

  /** Adds a step that keeps a value, and returns the code that reads it. */
  keep(value: Evaluate): Evaluate {
    const slot = this.temporary();
    this.emit(frame => (frame[slot] = value(frame)));
    return frame => frame[slot];
  }

  jump(label: Label): void {
    this.emit(nothing, label, label);
  }

  place(label: Label = { at: 0 }): Label {
    label.at = this.steps.length;
    return label;
  }

  /** Emits the clean-up of all but the `remaining` outermost statements. */
  unwind(remaining: number): void {
    const { exits } = this;
    for (let at = exits.length - 1; at >= remaining; at--) {
      this.exits = exits.slice(0, at);
      exits[at].cleanUp?.();
    }
    this.exits = exits;
  }

  /** Starts a scope. If it has a record, this emits the step that creates it. */
  enter(hasRecord = false): Scope {
    let { holder } = this.scope;
    if (hasRecord) {
      const slot = this.temporary(), blank: unknown[] = [];
      holder = { unit: this, parent: holder, depth: holder.depth + 1, slot, blank };
      this.emit(frame => (frame[slot] = blank.slice()));
    }
    return (this.scope = { parent: this.scope, holder, variables: new Map() });
  }

  leave(): void {
    this.scope = this.scope.parent!;
  }

  get isInLoop(): boolean {
    return this.exits.some(exit => exit.next);
  }

  declare(name: string, kind: Variable["kind"], slot?: number): Variable {
    const { holder, variables } = this.scope;
    let variable = variables.get(name);
    if (!variable) {
      const isReady = kind !== "let" && kind !== "const";
      variable = { kind, holder, slot: slot ?? holder.blank.push(isReady ? undefined : UNSET) - 1, isReady };
      variables.set(name, variable);
    }
    return variable;
  }

  /** Returns the code that lists what a closure in the current scope captures. */
  captures(): Evaluate {
    const slots: number[] = [];
    for (let holder = this.scope.holder; holder.slot !== undefined; holder = holder.parent!) slots.unshift(holder.slot);
    if (this.frame.depth === 0) return frame => [frame];
    if (slots.length === 0) return frame => [...frame[OUTER], frame];
    return frame => [...frame[OUTER], frame, ...slots.map(slot => frame[slot])];
  }

  finish(): Code {
    this.jump(END);
    const { steps, ifTrue, ifFalse, ifThrown } = this;
    // A forward jump need not be a step of its own.
    const target = ({ at }: Label): number => {
      while (steps[at] === nothing && ifFalse[at].at > at) at = ifFalse[at].at;
      return steps[at] === nothing && ifFalse[at].at >= 0 ? ifFalse[at].at : at;
    };
    return {
      steps,
      ifTrue: ifTrue.map(target),
      ifFalse: ifFalse.map(target),
      ifThrown: ifThrown.some(label => label !== END) ? ifThrown.map(target) : undefined,
      blank: this.frame.blank,
    };
  }
}
