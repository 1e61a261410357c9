// The test API for replaying recordings on the scripts under test. The replay itself runs in Rust
// (`sandbox::recording`).

import { show } from "troupe:format";
import { strict } from "troupe:names";
import { handlerOf } from "troupe:services";
import { addressText } from "troupe:sources";
import { scriptOf } from "troupe:worker";

const native = globalThis.__recordings;
delete globalThis.__recordings;

/** An instance at the end of a replay. */
class PlayedWorker {
  #standing;

  constructor(standing) {
    this.#standing = standing;
  }

  getState(name) {
    const { states } = this.#standing;
    return (name === undefined ? states[0] : states.find(state => state.name === name))?.value;
  }

  get address() {
    return this.#standing.address;
  }

  get status() {
    return this.#standing.status;
  }

  get result() {
    return this.#standing.result;
  }

  get error() {
    return this.#standing.error;
  }
}

/** The outcome of a replay. */
export class Played {
  #instances;
  #difference;

  constructor({ instances, difference, emitted }) {
    this.#instances = instances;
    this.#difference = difference;
    this.emitted = emitted;
  }

  get emittedMessages() {
    return this.emitted.map(each => each.message);
  }

  /** Returns a recorded instance by `NAME/KEY`, or by `NAME` if that is unambiguous. */
  worker(of) {
    const text = addressText(of);
    const found = this.#instances.filter(({ address }) => address === text || address.split("/")[0] === text);
    if (found.length === 1) return new PlayedWorker(found[0]);
    const known = this.#instances.map(({ address }) => address).join(", ");
    throw new Error(`${show(text)} ${found.length === 0 ? "was not recorded" : "is ambiguous"}; the recording has ${known}`);
  }

  /** The first difference from the recording. */
  static difference(run) {
    return run.#difference;
  }
}

strict(PlayedWorker, "a recorded worker");
strict(Played, "a played recording", ["emitted"]);

/** Replays the recorded inputs on the scripts under test. */
export async function play(story, { answer = {} } = {}) {
  const id = native.play(recorded(story, "play"));
  for (;;) {
    const asked = native.goOn(id);
    if (asked === undefined) return new Played(native.played(id));
    const { from, to, message } = JSON.parse(asked);
    const mock = answer[to] ?? answer[to.split("/")[0]];
    const given = mock === undefined ? undefined : handlerOf(mock)(message, { from, to });
    if (given === undefined) throw new Error(unanswered(native.played(id), { from, to, message }));
    native.answerQuestion(id, JSON.stringify(given));
  }
}

/** Migrates the recorded instances to the script under test at each of their waits, and returns the problems. */
export function survive(made, story, { accept = [], place = [] } = {}) {
  const owner = scriptOf(made);
  if (owner === undefined) throw new TypeError(`\`toSurvive\` needs a worker, as in \`expect(Order).toSurvive(story)\`, got ${show(made)}`);
  return native.survive(recorded(story, "toSurvive"), owner.script, owner.name, [accept].flat(), [place].flat());
}

function recorded(story, name) {
  if (story === null || typeof story !== "object") throw new TypeError(`\`${name}\` needs an imported recording, got ${show(story)}`);
  return JSON.stringify(story);
}

function unanswered({ difference }, { from, to, message }) {
  const name = to.split("/")[0];
  return `${from} called ${to} with ${show(message)}, but the recording has no such request\n`
    + `${difference.what}\nprovide a reply with \`play(story, { answer: { ${name}: request => … } })\``;
}
