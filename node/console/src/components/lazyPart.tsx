// Loads a large component on demand.
import { Alert, Button } from "@mantine/core";
import { type ComponentType, lazy, type ReactNode } from "react";

function Unavailable(): ReactNode {
  return (
    <Alert color="yellow" title="Part of the console could not be loaded">
      The node was upgraded or is unreachable.{" "}
      <Button variant="default" size="compact-sm" onClick={() => location.reload()}>
        Reload
      </Button>
    </Alert>
  );
}

/** Like `lazy`, but a chunk that fails to load offers a reload and leaves the rest of the screen usable. */
export function lazyPart<Props>(load: () => Promise<{ default: ComponentType<Props> }>): ComponentType<Props> {
  return lazy<ComponentType<Props>>(() => load().catch(() => ({ default: Unavailable }))) as ComponentType<Props>;
}
