// Replays the history of an instance with other scripts, and compares each step with the record.
import { api, type Schemas } from "../../api/client";
import { isEqual } from "../past/changes";
import type { InstanceName } from "../past/queries";

const STATES = "/v1/workers/{name}/instances/{key}/states";
const PAGE = 1000;
/** Once states differ they usually keep differing, so the comparison stops after this many steps. */
export const DIFFERENCES_MAX = 200;

export interface StepPair {
  recorded: Schemas["PastStep"];
  replayed: Schemas["PastStep"];
}

export interface Replay {
  /** The number of compared steps. */
  compared: number;
  differences: StepPair[];
  /** The first step at which the new scripts send or wait for something different. */
  diverges?: number;
  /** Whether the new scripts could run any step. They need the start of a run. */
  hasRun: boolean;
}

/** Compares steps up to `to`, and reports the result so far after every page. */
export async function replayWith(
  { name, key }: InstanceName,
  body: Schemas["DeployRequest"],
  to: number,
  signal: AbortSignal,
  report: (replay: Replay) => void,
): Promise<Replay> {
  const path = { name, key };
  let replay: Replay = { compared: 0, differences: [], hasRun: false };
  let from: string | undefined;
  do {
    const params = { path, query: { from, to: String(to), limit: PAGE } };
    const changed = await api.POST(STATES, { params, body, signal });
    const original = await api.GET(STATES, { params, signal });
    // A page of large states ends early, so the two can differ in length.
    const pairs = original.steps.flatMap((recorded, index) => {
      const replayed = changed.steps[index];
      return replayed ? { recorded, replayed } : [];
    });
    const differing = pairs.filter(({ recorded, replayed }) => !isEqual(recorded.state, replayed.state));
    replay = {
      compared: replay.compared + pairs.length,
      differences: [...replay.differences, ...differing].slice(0, DIFFERENCES_MAX),
      diverges: replay.diverges ?? changed.first_difference ?? undefined,
      hasRun: replay.hasRun || changed.first_difference != null || changed.steps.some(({ state }) => state != null),
    };
    report(replay);
    const last = pairs.at(-1)?.recorded.event.step;
    from = last !== undefined && last < to ? String(last + 1) : undefined;
  } while (from !== undefined && replay.differences.length < DIFFERENCES_MAX);
  return replay;
}
