// Requests that go directly to a shard's leader, and what happens if that fails.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect, type ConnectOptions } from "@troupe/sdk";
import { eventually, hangUp, json, mockHttp, problem, type Responder } from "./support.js";

const receipt = { message: "m", trace: "t", instance: "A/a", run: "r" };
const accepted = json(202, receipt);
const OVERLOAD = { code: "E-busy", detail: "E-overloaded: shard 0 gets more requests than it can process" };
/** The nodes hash the key `a` of the default namespace to 8079261290825051519. */
const SHARD_OF_A = 51_519;

/** Starts a configured node, whose map names another node as the leader of only the shard of `a`. */
async function cluster(t: TestContext, responders: Responder[], options: ConnectOptions = {}, isAdvertised = true) {
  const leader = await mockHttp(t, ...responders);
  const known = await mockHttp(t, (response, request) => {
    const urls = [isAdvertised ? known.url : "http://node-1.invalid", leader.url];
    const map = { version: "v1", shards: 100_000, urls, groups: [[0, null], [SHARD_OF_A, 1], [SHARD_OF_A + 1, 0]] };
    json(202, receipt, { "troupe-leaders": JSON.stringify(map) })(response, request);
  });
  return { leader, known, client: connect({ url: known.url, ...options }) };
}

type Cluster = Awaited<ReturnType<typeof cluster>>;

async function untilRouted({ client, leader }: Cluster): Promise<void> {
  await eventually(async () => (await client.worker("A", "a").send({})) && leader.requests.length);
}

test("messages and starts go to the leader of their key or key group", async t => {
  const nodes = await cluster(t, [accepted]);
  const { client, leader, known } = nodes;
  await untilRouted(nodes);
  await client.worker("B", "{a}1").send({});
  await client.workflow("C", "a").start({});
  assert.equal(leader.requests.length, 3);
  for (const key of ["b", "{}a", "default", undefined]) await client.worker("A", key).send({});
  assert.equal(leader.requests.length, 3);
  assert.equal(known.requests.at(-1)?.headers["troupe-leaders"], "v1");
});

test("a leader that fails is left out, and the request falls back with its key", async t => {
  for (const failure of [hangUp, problem(503, "E-unavailable"), problem(429, "E-busy"), problem(401, "E-unknown-client")]) {
    const nodes = await cluster(t, [accepted, failure], { retryForMs: 0 });
    const { client, leader, known } = nodes;
    await untilRouted(nodes);
    await client.worker("A", "a").send({});
    assert.equal(known.requests.at(-1)?.headers["idempotency-key"], leader.requests[1]?.headers["idempotency-key"]);
    await client.worker("A", "a").send({});
    assert.equal(leader.requests.length, 2);
  }
});

test("an overloaded leader gets the retry itself", async t => {
  const nodes = await cluster(t, [accepted, json(429, OVERLOAD), accepted]);
  await untilRouted(nodes);
  const forwarded = nodes.known.requests.length;
  await nodes.client.worker("A", "a").send({});
  assert.deepEqual([nodes.leader.requests.length, nodes.known.requests.length], [3, forwarded]);
});

test("a client behind a load balancer, or with `leaderRouting: false`, uses only its URLs", async t => {
  for (const nodes of [await cluster(t, [accepted], {}, false), await cluster(t, [accepted], { leaderRouting: false })]) {
    for (let count = 0; count < 50; count++) await nodes.client.worker("A", "a").send({});
    assert.equal(nodes.leader.requests.length, 0);
  }
});

test("an overloaded cluster is not asked again before its Retry-After", async t => {
  const busy = await mockHttp(t, json(429, OVERLOAD, { "retry-after": "3600" }));
  const other = await mockHttp(t, accepted);
  await assert.rejects(connect({ urls: [busy.url, other.url] }).worker("A", 1).send({}), { code: "E-busy" });
  assert.equal(other.requests.length, 0);
});

test("only the first round lets a node refuse a request in favour of the others", async t => {
  const first = await mockHttp(t, problem(503, "E-unavailable"), accepted);
  const second = await mockHttp(t, problem(503, "E-unavailable"));
  await connect({ urls: [first.url, second.url] }).worker("A", 1).send({});
  const requests = [first.requests[0], second.requests[0], first.requests[1]];
  assert.deepEqual(requests.map(request => request?.headers["troupe-failover"]), ["true", "true", undefined]);
});
