// Reduces a program to a small one that still differs in the same way.

import { compare } from "./compare.mjs";
import { reference } from "./reference.mjs";
import { nodesOf, render } from "./syntax.mjs";

/**
 * @import { Difference } from "./compare.mjs"
 * @import { Node, Text } from "./syntax.mjs"
 * @import { Troupe } from "./troupe.mjs"
 * @typedef {{ node: Node, replacement: Text }} Edit
 * @typedef {{ tree: Text, position: import("./positions.mjs").Position }} Program
 */

/** Starting a process costs as much as running dozens of candidates. */
const CANDIDATES_PER_PROCESS = 24;

const SIMPLEST = {
  statement: "",
  optional: "",
  value: "0",
  object: "{}",
  class: "class {}",
  function: "() => 0",
  async: "async () => 0",
  generator: "function* () {}",
  asyncGenerator: "async function* () {}",
};

/** @type {(program: Program, difference: Difference) => Edit[]} Lists the edits that shorten a program, largest first. */
function editsOf({ tree, position }, { kind }) {
  const lengths = new Map(nodesOf(tree).filter(({ sort }) => sort in SIMPLEST).map(node => [node, render(node).length]));
  // At a top level, these would have another meaning than in the function that stands in for it in Node.js.
  const canMove = inner => !position.isTopLevel || !/\b(this|arguments|new\.target)\b/.test(render(inner));
  const edits = [...lengths].flatMap(([node, length]) => {
    const inner = node.sort === "optional" ? [] : nodesOf(node.text).filter(({ sort }) => sort === node.sort).filter(canMove);
    const replacements = [SIMPLEST[node.sort], ...inner.slice(0, 6)];
    if (node.sort === "statement" && inner.length > 1) replacements.push(outermost(inner));
    return replacements.map(replacement => ({ node, replacement, saving: length - render(replacement).length }));
  });
  // Removing a declaration could turn a false report of an unknown name or of an assigned constant into a true one.
  const name = /^error\[E010[45]\].*?`(\w+)`/.exec(kind)?.[1];
  const declarations = part => nodesOf(part).filter(({ sort, text }) => sort === "binding" && text === name).length;
  const isSelfContained = ({ node, replacement }) => SIMPLEST[node.sort] && replacement === SIMPLEST[node.sort];
  const isSafe = edit => !name || isSelfContained(edit) || declarations(edit.node) === declarations(edit.replacement);
  return edits.filter(edit => edit.saving > 0 && isSafe(edit)).sort((first, second) => second.saving - first.saving);
}

/** @type {(nodes: Node[]) => Node[]} */
function outermost(nodes) {
  const nested = new Set(nodes.flatMap(node => nodesOf(node.text)));
  return nodes.filter(node => !nested.has(node));
}

/** @type {(troupe: Troupe, program: Program, candidates: Edit[][]) => Promise<(Difference | undefined)[]>} */
async function evaluate(troupe, { tree, position }, candidates) {
  const valid = [];
  for (const [index, edits] of candidates.entries()) {
    const source = render(tree, new Map(edits.map(({ node, replacement }) => [node, replacement])));
    const expected = await reference(source, position).catch(error => {
      if (!(error instanceof SyntaxError)) throw error;
    });
    if (expected) valid.push({ index, source, expected });
  }
  const outcomes = troupe.run(valid.map(({ source }) => source), position);
  const differences = [];
  valid.forEach(({ index, expected }, order) => (differences[index] = compare(expected, outcomes[order])));
  return differences;
}

/**
 * Shrinks the program's tree in place, and returns the difference that remains.
 * @type {(troupe: Troupe, program: Program, difference: Difference) => Promise<Difference>}
 */
export async function shrink(troupe, program, difference) {
  const persists = other => other?.kind === difference.kind;
  for (let before; before !== difference; ) {
    before = difference;
    let pending = editsOf(program, difference);
    while (pending.length > 0) {
      const edits = pending.splice(0, CANDIDATES_PER_PROCESS);
      const alone = await evaluate(troupe, program, edits.map(edit => [edit]));
      const passed = edits.filter((_, index) => persists(alone[index]));
      const useful = passed.filter((edit, index) => passed.findIndex(({ node }) => node === edit.node) === index);
      // Edits that work alone usually work together, which saves a process for each.
      const combined = await evaluate(troupe, program, useful.map((_, index) => useful.slice(0, index + 1)));
      const last = combined.findLastIndex(persists);
      if (last < 0) continue;
      difference = combined[last];
      const applied = useful.slice(0, last + 1);
      for (const { node, replacement } of applied) node.text = replacement;
      const remaining = new Set(nodesOf(program.tree));
      for (const { node } of applied) remaining.delete(node);
      pending = pending.filter(({ node }) => remaining.has(node));
    }
  }
  return difference;
}
