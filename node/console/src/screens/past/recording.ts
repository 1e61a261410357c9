// Produces the two files that `troupe record` writes: a recording, and the test that replays it.
import { api, type Schemas } from "../../api/client";
import { addressOf, type InstanceName } from "./queries";

/** What to record: an instance with its children, or all instances that a message affected. */
export type Subject = { instance: InstanceName; story?: undefined } | { instance?: undefined; story: string };

/** Returns the default base name of the files. */
export function defaultName({ instance, story }: Subject): string {
  const name = (instance ? addressOf(instance) : story).replace(/[^\p{L}\p{N}]/gu, "-").toLowerCase();
  return name.slice(0, 60).replace(/^-+|-+$/g, "");
}

/** Returns the source of the test that replays `NAME.story.json`. */
export function testSource({ instance, story }: Subject, name: string): string {
  const title = instance ? `replay of ${addressOf(instance)}` : `replay of message ${story} and its effects`;
  return `import story from ${JSON.stringify(`./${name}.story.json`)};

test(${JSON.stringify(title)}, async () => {
  const run = await play(story);
  expect(run).toEndAsRecorded();
});
`;
}

/** Returns the recording exactly as the node wrote it, with one step on each line. */
export async function fetchRecording({ instance, story }: Subject, body: Schemas["RecordRequest"]): Promise<string> {
  // The route of an instance requires permission for only that worker.
  const { response } = instance
    ? await api.request("post", "/v1/workers/{name}/instances/{key}/recording", {
        params: { path: { name: instance.name, key: instance.key } },
        body,
        parseAs: "stream",
      })
    : await api.request("post", "/v1/recordings", { body: { ...body, story }, parseAs: "stream" });
  return response.text();
}

interface RecordedParts {
  instances: { instance: string }[];
  steps: { sent?: { kind: string; to: string }[] }[];
}

/** Returns the children that recorded instances spawned but that the recording lacks. */
export function missingChildren(recording: string): string[] {
  const { instances, steps } = JSON.parse(recording) as RecordedParts;
  const recorded = new Set(instances.map(({ instance }) => instance));
  const sent = steps.flatMap((step) => step.sent ?? []);
  return sent.filter(({ kind, to }) => kind === "spawn" && !recorded.has(to)).map(({ to }) => to);
}
