// Finds the context among the parameters of a handler. At run time `(order, ctx)` and `(id, permanently?)` have the
// same shape, so this reads the handler's source: the name of the parameter, and how the body uses it.

import { parseExpressionAt, type AnyNode, type Function as FunctionNode, type ObjectPattern, type Pattern } from "acorn";
import { ancestor } from "acorn-walk";
import { sourceOf } from "./source.js";

export interface Signature {
  /**
   * The meaning of the parameter at `index`:
   *
   * - `context`: it is the context.
   * - `likely`: it is used like the context, but data such as `{ key }` would be too.
   * - `unknown`: the source does not tell.
   * - `unlikely`: it has the name of data, but its use would also fit the context.
   * - `data`: the handler has no parameter for the context.
   */
  role: "context" | "likely" | "unknown" | "unlikely" | "data";
  index: number;
  /** The positions of the parameters with a default value. */
  defaults: readonly number[];
  /** Whether the real parameters are out of sight, as in a wrapper. */
  isOpaque: boolean;
  /** Whether the handler reads members of the parameter, which therefore must be an object. */
  readsMembers?: boolean;
}

/** How a parameter is used: for a member that only the context has, that data can have too, or another; or as a whole. */
type Use = "exclusive" | "shared" | "foreign" | "as-value" | "passed-on";

const MEMBERS = new Set(["key", "attempt", "deadline", "signal", "progress", "emit", "defer"]);
/** Bundlers add a suffix to a name that is taken. */
const CTX = /^_*ctx[$_]?\d*$/;
const CONTEXT = /^_*(context|ctxt|cx|\w+Ctx|(troupe|service|handler|call)Context)[$_]?\d*$/;
/** A name from a minifier or compiler. */
const MEANINGLESS = /^_*(?!(id|to|at|by|on|ms|ip)$)([\w$]{1,2}|(arg|args|param|ref)_?\d+)$/;

export function signatureOf(handler: Function): Signature {
  const source = sourceOf(handler);
  const node = parseFunction(source);
  // With a length of 1, any further parameter has a default value, and is therefore data.
  if (!node) return { ...opaque(handler, []), isOpaque: handler.length !== 1 };
  const { params } = node;
  const defaults = params.flatMap((parameter, index) => (parameter.type === "AssignmentPattern" ? [index] : []));
  const index = params.findLastIndex(parameter => {
    return parameter.type === "AssignmentPattern" ? CTX.test(nameOf(parameter)) : parameter.type !== "RestElement";
  });
  const parameter = index > 0 ? params[index] : undefined;
  const uses = new Set(parameter && parameterUses(node, parameter));
  const role = parameter ? roleOf(node, nameOf(parameter), uses) : "data";
  if (role === "context" || role === "likely") {
    return { role, index, defaults, isOpaque: false, readsMembers: uses.has("shared") && !uses.has("as-value") };
  }

  const last = params.at(-1);
  const list = references(node, last?.type === "RestElement" ? nameOf(last.argument) : "arguments");
  if (list.some(takesLastItem) && /\b(ctx|context|key|signal)\b(?!\()/.test(source)) {
    return { role: "unknown", index: Infinity, defaults, isOpaque: true };
  }
  return list.some(isForwarded) ? opaque(handler, defaults) : { role, index, defaults, isOpaque: false };
}

function opaque({ length }: Function, defaults: number[]): Signature {
  return { role: length > 1 ? "unknown" : "data", index: length - 1, defaults, isOpaque: true };
}

/** Returns `undefined` for native code, which includes proxies. */
function parseFunction(source: string): FunctionNode | undefined {
  // The source is taken out of its module and class.
  const options = {
    ecmaVersion: "latest", allowImportExportEverywhere: true, allowSuperOutsideMethod: true, checkPrivateFields: false,
  } as const;
  for (const text of [`(${source})`, `({${source.replace(/^(async\s*)?#/, "$1 ")}})`]) {
    try {
      const node = parseExpressionAt(text, 0, options);
      const method = node.type === "ObjectExpression" ? node.properties[0] : undefined;
      const found = method?.type === "Property" ? method.value : node;
      if ("params" in found) return found;
    } catch {
      // A method is valid only in the second form.
    }
  }
  return undefined;
}

function parameterUses(node: FunctionNode, parameter: Pattern): Use[] {
  if (parameter.type === "ArrayPattern") return ["foreign"];
  if (parameter.type === "ObjectPattern") return patternUses(node, parameter);
  return references(node, nameOf(parameter)).flatMap(reference => usesOf(node, reference));
}

function roleOf(node: FunctionNode, name: string, uses: Set<Use>): Signature["role"] {
  const isForeign = uses.has("foreign");
  if (CTX.test(name) && uses.size > 0) {
    return isForeign && !uses.has("exclusive") && !uses.has("shared") ? "data" : "context";
  }
  if (isForeign || uses.size === 0) return "data";
  if (uses.has("exclusive")) return "context";
  if (uses.has("shared") && (!uses.has("as-value") || CONTEXT.test(name))) return "likely";
  if (uses.has("as-value") && !uses.has("shared")) return "data";
  // The parameter is only passed on, or is optional and read like `options?.signal`.
  if (CONTEXT.test(name)) return "likely";
  if (node.params.every(other => other.type !== "Identifier" || MEANINGLESS.test(other.name))) return "unknown";
  return name === "c" ? "likely" : "unlikely";
}

function nameOf(pattern: Pattern): string {
  if (pattern.type === "AssignmentPattern") return nameOf(pattern.left);
  return pattern.type === "Identifier" ? pattern.name : "";
}

/** An identifier, followed by the nodes that contain it, from the inside out. */
type Reference = [AnyNode, AnyNode, ...AnyNode[]];

function references(node: FunctionNode, name: string): Reference[] {
  const found: Reference[] = [];
  ancestor(node, {
    Identifier(identifier, _, ancestors) {
      if (identifier.name !== name) return;
      const inner = ancestors.filter(one => one !== node && one !== node.body) as AnyNode[];
      if (!inner.some(one => declares(one, name))) found.push([...ancestors].reverse() as Reference);
    },
  });
  return found;
}

/** Tests whether a scope has its own variable of this name. */
function declares(node: AnyNode, name: string): boolean {
  const binds = (pattern: Pattern | null | undefined) => Boolean(pattern && nameOf(pattern) === name);
  const isDeclaration = (one: AnyNode | null | undefined) => {
    return one?.type === "VariableDeclaration" && one.declarations.some(({ id }) => binds(id));
  };
  if ("params" in node) return name === "arguments" ? node.type !== "ArrowFunctionExpression" : node.params.some(binds);
  if (node.type === "BlockStatement") return node.body.some(isDeclaration);
  if (node.type === "ForOfStatement" || node.type === "ForInStatement") return isDeclaration(node.left);
  if (node.type === "ForStatement") return isDeclaration(node.init);
  return node.type === "CatchClause" && binds(node.param);
}

function usesOf(node: FunctionNode, [identifier, parent, outer]: Reference): Use[] {
  switch (parent.type) {
    case "MemberExpression": {
      if (parent.object !== identifier) return ["as-value"];
      const use = memberUse(keyOf(parent.property, parent.computed), isCalled(parent, outer));
      return parent.optional ? [use, "as-value"] : [use];
    }
    case "VariableDeclarator":
      if (parent.id.type === "ObjectPattern") return patternUses(node, parent.id);
      return [parent.id.type === "Identifier" ? "passed-on" : "foreign"];
    case "AssignmentExpression":
      return [parent.operator === "=" ? "passed-on" : "as-value"];
    case "CallExpression":
    case "NewExpression":
    case "Property":
    case "ArrayExpression":
      return ["passed-on"];
    case "ConditionalExpression":
      return [parent.test === identifier ? "as-value" : "passed-on"];
    default:
      return ["as-value"];
  }
}

function patternUses(node: FunctionNode, { properties }: ObjectPattern): Use[] {
  return properties.map(property => {
    if (property.type === "RestElement") return "foreign";
    const uses = references(node, nameOf(property.value));
    return memberUse(keyOf(property.key, property.computed), uses.some(([one, parent]) => isCalled(one, parent)));
  });
}

/** JSON has no functions, so a member that is called belongs to the context. */
function memberUse(key: string, called: boolean): Use {
  if (!MEMBERS.has(key)) return "foreign";
  return called ? "exclusive" : "shared";
}

function keyOf(key: AnyNode, computed: boolean): string {
  if (key.type === "Literal") return String(key.value);
  return key.type === "Identifier" && !computed ? key.name : "";
}

function isCalled(node: AnyNode, parent: AnyNode | undefined): boolean {
  return parent?.type === "CallExpression" && parent.callee === node;
}

/** Matches `inner(...args)`, `inner.apply(this, args)` and `Reflect.apply(inner, this, args)`, but not `Math.max`. */
function isForwarded([, parent, outer]: Reference): boolean {
  const call = parent.type === "SpreadElement" ? outer : parent;
  if (call?.type !== "CallExpression") return false;
  const method = call.callee.type === "MemberExpression" ? keyOf(call.callee.property, call.callee.computed) : undefined;
  return method === "apply" || (call === outer && (method === undefined || method === "call"));
}

/** Matches `args.pop()`, `args.at(-1)` and `args[args.length - 1]`. */
function takesLastItem([identifier, parent]: Reference): boolean {
  if (parent.type !== "MemberExpression" || parent.object !== identifier) return false;
  const { property, computed } = parent;
  return ["at", "pop"].includes(keyOf(property, computed)) || (property.type === "BinaryExpression" && computed);
}
