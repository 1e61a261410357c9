// Runs that never rest, like orders that retry during an outage. migration_drill.py edits this text.
"use edition 2";
// @ts-expect-error: migration_drill.py installs the package beside a copy of this file.
import { z } from "zod";

const Config = z.object({ polls: z.number().int().positive() });

export const Poller = act(async (_, { config }) => {
  const { polls } = Config.parse(config);
  for (let done = 0; done < polls; done++) await sleep(250);
});
