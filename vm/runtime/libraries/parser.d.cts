/** An ESTree node. Which fields it has, and whether they can be null, depends on its `type`. */
export interface Node
  extends Record<Child, Node>, Record<Children, Node[]>, Record<Flag, boolean>, Record<Word, string> {
  start: number;
  end: number;
  body: Node & Node[];
  consequent: Node & Node[];
  /** A literal's value, the text of a template element, or a property's node. */
  value: Node & { raw: string; cooked: string | null };
  regex?: { pattern: string; flags: string };
}

type Child =
  | "alternate" | "argument" | "block" | "callee" | "discriminant" | "expression" | "finalizer" | "handler" | "id"
  | "init" | "key" | "label" | "left" | "object" | "param" | "property" | "quasi" | "right" | "superClass" | "tag"
  | "test" | "update";
type Children = "arguments" | "cases" | "declarations" | "elements" | "expressions" | "params" | "properties" | "quasis";
type Flag = "async" | "await" | "computed" | "delegate" | "generator" | "method" | "optional" | "prefix" | "static";
type Word = "directive" | "kind" | "name" | "operator" | "type";

export class Parser {
  constructor(options: { ecmaVersion: number }, source: string);
  parse(): Node;
  finishNode(node: Node, type: string): Node;
}
