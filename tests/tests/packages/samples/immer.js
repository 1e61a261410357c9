import { applyPatches, createDraft, current, enableMapSet, enablePatches, produce, produceWithPatches } from "immer";

enableMapSet();
enablePatches();

let state = { todos: [], shared: { same: true }, counts: new Map() };
let draft;

export function use(round) {
  const before = state;
  const [after, patches, inverse] = produceWithPatches(before, next => {
    next.todos.push({ title: `todo ${round}`, done: false });
    next.todos[0].done = round % 2 === 1;
    next.counts.set(round, round * 2);
  });
  state = after;
  // This draft is a proxy that stays open between turns.
  draft ??= createDraft({ rounds: [] });
  draft.rounds.unshift(round);
  return [
    after.todos,
    [...after.counts],
    patches,
    applyPatches(after, inverse).todos,
    [after.shared === before.shared, Object.isFrozen(after.todos), produce(after, () => {}) === after],
    current(draft),
  ];
}
