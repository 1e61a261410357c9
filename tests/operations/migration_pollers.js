// Runs that never rest, like orders that retry during an outage. migration_drill.py edits this text.
import { sleep, workflow } from "troupe";
// @ts-expect-error: migration_drill.py installs the package beside a copy of this file.
import { z } from "zod";

const Input = z.object({ polls: z.number().int().positive() });

export const Poller = workflow(async input => {
  const { polls } = Input.parse(input);
  for (let done = 0; done < polls; done++) await sleep(250);
});
