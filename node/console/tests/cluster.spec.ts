// The Cluster screen and its actions, on three nodes.

import { checkScreen, expect, type Schemas, test } from "./support/index.ts";

test("leadership is transferred and rebalanced, and a node is drained", async ({ page, api }) => {
  const status = (): Promise<Schemas["ClusterView"]> => api.get("/v1/cluster");
  const leaderOfFirstShard = async (): Promise<string | undefined> => {
    const { nodes, shards } = await status();
    return nodes.find(({ id }) => id === shards[0]?.leader)?.name;
  };
  const third = async (): Promise<Schemas["NodeView"] | undefined> =>
    (await status()).nodes.find(({ name }) => name === "node-3");
  const dialog = page.getByRole("dialog");

  await page.goto("/console/ns/default/cluster");
  await expect(
    page.getByRole("table", { name: "Shards" }).getByRole("cell", { name: "leader", exact: true }),
  ).toHaveCount(4);
  await checkScreen(page, "cluster");

  await page.getByRole("link", { name: "Shard 0" }).click();
  const target = await dialog.getByLabel("New leader").inputValue();
  await dialog.getByRole("button", { name: "Transfer leadership" }).click();
  await expect.poll(leaderOfFirstShard).toBe(target);
  await expect(dialog).toContainText("healthy");
  await expect(dialog).toContainText(`Preferred leader${target}`);
  await dialog.getByRole("button", { name: "Close" }).click();

  await page.getByRole("button", { name: "Rebalance" }).click();
  await expect(dialog).toContainText(/will move|already balanced/);
  await dialog.getByRole("button", { name: "Rebalance" }).click();
  await expect(page.getByText(/^Moving \d|^The cluster is balanced/)).toBeVisible();

  try {
    await page.getByRole("button", { name: "Actions for node-3" }).click();
    await page.getByRole("menuitem", { name: "Drain" }).click();
    await expect(dialog).toContainText("only 2 of 3 replicas");
    await dialog.getByRole("button", { name: "Drain" }).click();
    await expect(page.getByText(/node-3 is drain/)).toBeVisible();
    expect((await third())?.state).toBe("draining");

    await page.getByRole("button", { name: "Actions for node-3" }).click();
    await page.getByRole("menuitem", { name: "Undrain", exact: true }).click();
    await expect.poll(third).toMatchObject({ state: "live" });
  } finally {
    // Later tests share the cluster, and some of them stop a node.
    await api.post("/v1/cluster/nodes/node-3/undrain");
    await expect
      .poll(async () => (await status()).shards.filter(({ moving, replicas }) => moving || replicas.length < 3))
      .toEqual([]);
  }
});

test("a group is split", async ({ page, api }) => {
  const groups = page.getByRole("table", { name: "Groups" });
  const dialog = page.getByRole("dialog");
  await page.goto("/console/ns/default/cluster");
  await expect(groups.getByRole("row", { name: /2–3/ })).toContainText("node-1, node-2, node-3");

  await page.getByRole("button", { name: "Actions for group 2" }).click();
  await page.getByRole("menuitem", { name: "Split" }).click();
  await expect(dialog).toContainText("Split shards 2–3 into two groups?");
  await dialog.getByRole("button", { name: "Split" }).click();
  await expect(page.getByRole("button", { name: "Actions for group 3" })).toBeVisible();
  await expect(groups.getByRole("cell", { name: "healthy" })).toHaveCount(3);
  const status: Schemas["ClusterView"] = await api.get("/v1/cluster");
  expect(status.shards.map(({ group }) => group)).toEqual([0, 0, 2, 3]);
  await checkScreen(page, "cluster-groups");
});

test("shows zones, and scheduled backups with their failures", async ({ page }) => {
  const main = page.getByRole("main");
  await page.goto("/console/ns/default/cluster");
  await expect(page.getByRole("table", { name: "Nodes" }).getByRole("row", { name: /node-2/ })).toContainText("zone-2");
  await expect(main).not.toContainText(/backup/i);

  // The shared cluster has no bucket, so its status is extended on the way to the page.
  const latest = { name: "latest.backup", at_ms: Date.now() - 600_000, bytes: 3 * 2 ** 20 };
  let backup: Schemas["ClusterView"]["backup"] = { to: "s3://backups/shop", schedule: "1h", latest, missed: 1 };
  await page.route("**/v1/cluster", async (route) => {
    const status = (await (await route.fetch()).json()) as Schemas["ClusterView"];
    await route.fulfill({ json: { ...status, backup } });
  });
  await expect(main).toContainText(/Latest backup\d+ min ago, 3 MiB/);
  await expect(main).toContainText("s3://backups/shop");
  await expect(main).not.toContainText("missed");

  backup = { ...backup, missed: 3 };
  await expect(main).toContainText("3 scheduled backups were missed");
  backup = { ...backup, error: "the bucket does not exist" };
  await expect(main).toContainText("Backups are failing: the bucket does not exist");
  await checkScreen(page, "cluster-backups");
  await page.unrouteAll({ behavior: "wait" });
});
