// Uses the HTTP API through generated types. The test supplies `api.d.mts` and `settings.mts`.
import createClient from "openapi-fetch";
import type { components, paths } from "./api.mjs";
import { source, url } from "./settings.mjs";

const troupe = createClient<paths, `application/${string}json`>({ baseUrl: url });
const worker = { namespace: "shop", name: "Counter" };
const instance = { ...worker, key: "a b" };

const deployed = await troupe.POST("/v1/ns/{namespace}/programs", {
  params: { path: worker },
  body: { files: [{ name: "counter.js", source }] },
});
console.log("deployed", deployed.data?.programs[0].workers[0].name);

async function add() {
  const { data } = await troupe.POST("/v1/ns/{namespace}/workers/{name}/messages", {
    params: { path: worker, query: { wait: "turn" }, header: { "Idempotency-Key": "first" } },
    body: { type: "add", name: instance.key, amount: 5 },
  });
  // The body is a receipt unless the request has `wait=reply`.
  return data as components["schemas"]["Accepted"];
}
console.log("sent", (await add()).outcome?.status);
console.log("duplicate", String((await add()).duplicate));

const read = await troupe.GET("/v1/ns/{namespace}/workers/{name}/instances/{key}", { params: { path: instance } });
const [state] = (read.data?.state ?? []) as { sum: number }[];
console.log("state", String(state.sum));

const history = await troupe.GET("/v1/ns/{namespace}/workers/{name}/instances/{key}/history", {
  params: { path: instance, query: { limit: 10 } },
});
console.log("history", history.data?.events.map((event) => event.input).join());

const missing = await troupe.GET("/v1/ns/{namespace}/workers/{name}/instances/{key}", {
  params: { path: { ...worker, key: "other" } },
});
console.log(missing.error?.code);

const cluster = await troupe.GET("/v1/cluster");
console.log("shards", String(cluster.data?.shards.length));

export function mistakes() {
  // @ts-expect-error: there is no such route.
  void troupe.GET("/v1/v1/whoami");
  // @ts-expect-error: `wait` has no such value.
  void troupe.GET("/v1/messages/{id}", { params: { path: { id: "" }, query: { wait: "ever" } } });
  // @ts-expect-error: an instance has no such field.
  return read.data?.states;
}
