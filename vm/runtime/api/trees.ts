// The module `troupe` of a program that has command trees beside its workflows or actors.

import { commands } from "./tree-commands.ts";
import * as workflows from "./index.ts";

export * from "./index.ts";

type Api = (...all: unknown[]) => unknown;

const isDeploying = native("isDeploying");

/** A name that both APIs have builds a command at deploy time, and acts at once in a run. */
function shared(command: Api, action: (...all: never[]) => unknown): Api {
  return (...all) => (isDeploying() ? command(...all) : action(...(all as never[])));
}

export const call = shared(commands.call, workflows.call);
export const cancel = shared(commands.cancel, workflows.cancel);
export const forEach = shared(commands.forEach, workflows.forEach);
export const saga = shared(commands.saga, workflows.saga);
export const send = shared(commands.send, workflows.send);
export const spawn = shared(commands.spawn, workflows.spawn);
export const waitForValue = shared(commands.waitForValue, workflows.waitForValue);

export const { act, attempt, compensate, computeState, delay, effect, kill, modifyState, noop, parallel, readState } = commands;
export const { reply, sender, sequence, stateOf, waitFor, when, whenState, whileLoop, withState, worker } = commands;
