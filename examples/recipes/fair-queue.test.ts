import "./fair-queue.ts";
import story from "./fair-queue.story.json";

test("replay: a tenant's second job waits for the first, but another tenant's job does not", async () => {
  expect(await play(story)).toEndAsRecorded();
});
