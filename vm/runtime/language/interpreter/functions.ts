// Compiles functions, and wraps them in real ones.

import {
  ARGUMENTS, HOME, NEW_TARGET, OUTER, THIS, UNSET, run, runAsync, runAsyncGenerator, runGenerator,
  type Evaluate, type Frame, type Value,
} from "./code.ts";
import { declareFunctions, declareLexical, hoistedNames } from "./declarations.ts";
import { statement } from "./statements.ts";
import { valueOf } from "./suspensions.ts";
import { boundNames, type Node } from "./syntax.ts";
import { arrayPattern, assign } from "./targets.ts";
import { END, Unit, type Instantiate } from "./unit.ts";
import { readName, writeSlot } from "./variables.ts";

/** Creates the frame of a call, and runs it. `extra` is the function itself, or what `super()` calls. */
export type Invoke =
  (captured: Frame[], self: Value, args: Value[], newTarget: Value, home: Value, extra: Value) => Value;

const argumentsOf: (...values: unknown[]) => IArguments = function () {
  return arguments;
};

/** Creates `arguments`. In sloppy code, its items are aliases of the parameters in the given slots. */
function createArguments(frame: Frame, aliased: number[]): IArguments {
  const object = argumentsOf(...frame[ARGUMENTS]);
  for (const [at, slot] of aliased.slice(0, object.length).entries()) {
    Object.defineProperty(object, at, {
      get: () => frame[slot],
      set(value) {
        frame[slot] = value;
      },
    });
  }
  return object;
}

function compileBody(unit: Unit, { body }: Node, statements: Node[], isSimple: boolean): void {
  if (body.type !== "BlockStatement") return unit.emit(valueOf(unit, body), END, END);
  const names: string[] = [], parameters = unit.scope.variables;
  hoistedNames(body, unit.isStrict, names);
  const inherited = isSimple ? [] : names.filter(name => parameters.has(name));
  const values = inherited.map(name => readName(unit, name));
  // The default values of parameters do not see the variables of the body.
  unit.enter();
  declareLexical(unit, statements);
  for (const name of names) if (!isSimple || !parameters.has(name)) unit.declare(name, "var");
  inherited.forEach((name, at) => unit.emit(assign({ write: writeSlot(unit, unit.declare(name, "var")) }, values[at])));
  declareFunctions(unit, statements, "var");
  for (const child of statements) statement(unit, child);
}

/** `role` is `derived` for the constructor of a class that extends another. */
export function compileFunction(outer: Unit, node: Node, role?: "derived"): Invoke {
  const unit = new Unit(outer.compilers, outer.source, outer);
  const { params, async, generator } = node, isArrow = node.type === "ArrowFunctionExpression";
  const statements = node.body.type === "BlockStatement" ? node.body.body : [];
  const isSimple = params.every(param => param.type === "Identifier");
  unit.isStrict ||= statements.some(child => child.directive === "use strict");
  unit.isAsyncGenerator = async && generator;

  const extraSlot = unit.temporary();
  if (role) unit.declare("super()", "var", extraSlot);
  else if (node.type === "FunctionExpression" && node.id) unit.declare(node.id.name, "self", extraSlot);
  const self = isArrow ? undefined : unit.declare("this", role ? "let" : "var", THIS);
  if (!isArrow) {
    unit.declare("new.target", "var", NEW_TARGET);
    unit.declare("super", "var", HOME);
  }
  unit.enter();
  const slots = params.flatMap(param => boundNames(param))
    .map(name => unit.declare(name, isSimple ? "var" : "let").slot);
  const implicit = isArrow || unit.scope.variables.has("arguments") ? undefined : unit.declare("arguments", "var");
  const destructure = isSimple ? undefined : arrayPattern(unit, params, true);
  compileBody(unit, node, statements, isSimple);

  const code = unit.finish(), { blank } = code;
  const count = isSimple ? slots.length : 0, argumentsSlot = implicit?.isUsed && implicit.slot;
  const aliased = isSimple && !unit.isStrict ? slots : [], boxesThis = self?.isUsed && !unit.isStrict;
  const isPlain = isSimple && !argumentsSlot && !boxesThis && !async && !generator && !role;
  const start: Evaluate = frame => {
    if (boxesThis) frame[THIS] = Object(frame[THIS] ?? globalThis);
    if (argumentsSlot) frame[argumentsSlot] = createArguments(frame, aliased);
    try {
      destructure?.(frame, frame[ARGUMENTS]);
    } catch (error) {
      if (async && !generator) return Promise.reject(error);
      throw error;
    }
    if (generator) return (async ? runAsyncGenerator : runGenerator)(code, frame, { at: 0 });
    if (async) return runAsync(code, frame);
    const result = run(code, frame, 0);
    return role && result === undefined && frame[THIS] !== UNSET ? frame[THIS] : result;
  };
  return (captured, self, args, newTarget, home, extra) => {
    const frame = blank.slice();
    frame[OUTER] = captured;
    frame[THIS] = self;
    frame[NEW_TARGET] = newTarget;
    frame[HOME] = home;
    frame[ARGUMENTS] = args;
    frame[extraSlot] = extra;
    for (let at = 0; at < count; at++) frame[slots[at]] = args[at];
    return isPlain ? run(code, frame, 0) : start(frame);
  };
}

/** Returns the properties that a real function would have got from its source text. */
export function describe({ source }: Unit, { start, end }: Node, params: Node[], name: string): PropertyDescriptorMap {
  const optional = params.findIndex(param => param.type === "AssignmentPattern" || param.type === "RestElement");
  return {
    length: { value: optional < 0 ? params.length : optional },
    name: { value: name },
    toString: { value: () => source.slice(start, end), writable: true, configurable: true },
  };
}

export function functionValue(unit: Unit, node: Node, name = ""): Instantiate {
  const invoke = compileFunction(unit, node), captures = unit.captures();
  const properties = describe(unit, node, node.params, node.id?.name ?? name);
  const kind = (node.async ? 1 : 0) + (node.generator ? 2 : 0), type = unit.compilers.constructors[kind];
  const isConstructor = node.type !== "ArrowFunctionExpression" && !node.method && kind === 0;
  return (frame, home) => {
    const captured = captures(frame);
    const created: unknown = isConstructor
      ? function (this: unknown, ...args: unknown[]): unknown {
        return invoke(captured, this, args, new.target, home, created);
      }
      : {
        method(...args: unknown[]): unknown {
          return invoke(captured, this, args, undefined, home, created);
        },
      }.method;
    if (kind !== 0) Object.setPrototypeOf(created, type.prototype);
    return Object.defineProperties(created, properties);
  };
}
