// Two buggy workers that never stop.
import { actor, instanceKey, remote, spawn, workflow } from "troupe";

export const Loop = actor(class {
  spin() {
    remote("Loop", instanceKey(), { wait: false }).spin();
  }
});

export const Tree = workflow(async () => {
  await Promise.all([spawn(Tree), spawn(Tree)]);
});
