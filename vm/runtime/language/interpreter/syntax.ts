// Parses generated code.

import { Parser, type Node } from "../../libraries/parser.cjs";

declare module "../../libraries/parser.cjs" {
  interface Node {
    /** Whether the node is or contains a function or a class. */
    hasClosure?: true;
    /** Whether it is or contains an `await` or a `yield` of the function around it. */
    suspends?: true;
    /** The code of a node of the type `Compiled`. */
    evaluate(frame: unknown[]): unknown;
    /** The slot in which that code leaves the `this` for a call. */
    receiver?: number;
  }
}

export type { Node };

/** Marks nodes as they end, which is much cheaper than searching them later. */
class MarkingParser extends Parser {
  lastClosure = -1;
  suspensions = [-1];

  override finishNode(node: Node, type: string): Node {
    const { suspensions } = this;
    const { start } = node;
    if (type === "AwaitExpression" || type === "YieldExpression") {
      suspensions.push(start);
    } else if (type === "ClassBody") {
      this.lastClosure = start;
    } else if (type.includes("Function")) {
      this.lastClosure = start;
      while (suspensions[suspensions.length - 1] >= start) suspensions.pop();
    }
    if (this.lastClosure >= start) node.hasClosure = true;
    if (suspensions[suspensions.length - 1] >= start) node.suspends = true;
    return super.finishNode(node, type);
  }
}

export function parse(source: string): Node {
  return new MarkingParser({ ecmaVersion: 2024 }, source).parse();
}

// The parser caches regular expressions on first use, and each instance would store its own.
parse("");

export function unsupported(what: string): Error {
  const message = `code compiled with \`Function\` cannot use ${what}; move that code into a module or a service`;
  return Object.assign(new Error(message), { code: "E-unsupported" });
}

/** Like `map`, whose callbacks cannot nest as deeply as syntax does. */
export function each<T>(nodes: Node[], convert: (node: Node) => T): T[] {
  const results: T[] = [];
  for (let at = 0; at < nodes.length; at++) results.push(convert(nodes[at]));
  return results;
}

/** Appends the names that a pattern or a declaration binds. */
export function boundNames(node: Node | null, names: string[] = []): string[] {
  if (!node) return names;
  if (node.type === "Identifier") names.push(node.name);
  else if (node.type === "Property") boundNames(node.value, names);
  else if (node.id || node.left || node.argument) boundNames(node.id ?? node.left ?? node.argument, names);
  else for (const part of node.declarations ?? node.elements ?? node.properties ?? []) boundNames(part, names);
  return names;
}
