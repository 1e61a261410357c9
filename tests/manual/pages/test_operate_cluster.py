"""The pages on running, repairing and upgrading a cluster."""

from operate_nodes import (
    COUNTER,
    ROUND_TRIP_MS,
    Nodes,
    add_to_path,
    await_ready,
    commands,
    deploy,
    node_ids,
    output_of,
    start_job,
    stop_jobs,
)
from page import Page, covers
from testbed import HOST, ROOT, plain_request, tool, until


@covers("docs/operate/operations.md")
def operations(page: Page) -> None:
    add_to_path(page, tool("nats.sh"))
    page.run(f"export TROUPE_ROUND_TRIP_MS={ROUND_TRIP_MS} TROUPE_SHARDS=4")
    page.write("counter.js", COUNTER)
    cluster_on_one_machine(page)
    stop_jobs(page)
    secured_cluster(page)


def cluster_on_one_machine(page: Page) -> None:
    bus, *ports = (next(page.testbed.ports) for _ in range(5))
    page.run(f"ports=(none {' '.join(map(str, ports))})")
    addresses = {"-a 127.0.0.1": f"-a {HOST} -p {bus}", ":4222": f":{bus}", "707$n": "${ports[n]}"}
    script = page.take("for n in 1 2 3", {**addresses, ":7071": f":{ports[0]}"})
    servers, _, client = script.partition("done\n")
    page.run(f"{servers}done")
    third = page.run("echo $!").strip()
    for port in ports[:3]:
        await_ready(port)
    for line in client.splitlines():
        page.run(line)
    page.run("troupe call Counter/apples add 3")

    def shards() -> list[dict[str, int]]:
        return list(output_of(page, "troupe cluster status")["shards"])

    preview, split = commands(page, "cluster split")
    page.execute(preview, 1)
    assert len({shard["group"] for shard in shards()}) == 1
    page.execute(split, 0)
    until("four groups", lambda: len({shard["group"] for shard in shards()}) == 4)

    page.run_block("cluster rebalance")
    until("node-3 to lead shard 1", lambda: shards()[1]["leader"] == node_ids(page)["node-3"])

    page.run(servers.partition("\n")[2].replace("1 2 3", "4") + "done")
    await_ready(ports[3])
    drain, remove = commands(page, "cluster drain")
    page.execute(drain, 0)
    page.run(f"kill {third} && wait {third}")
    page.wait_for("troupe cluster status", "silent")
    page.execute(remove, 0)
    until("node-3 to be removed", lambda: sorted(node_ids(page)) == ["node-1", "node-2", "node-4"])
    assert page.run("troupe call Counter/apples add 4").strip() == "7"


def secured_cluster(page: Page) -> None:
    bus = next(page.testbed.ports)
    *preparation, nats = commands(page, "secrets new")
    for command in preparation:
        page.execute(command, 0)
    start_job(page, f"{nats.line} -a {HOST} -p {bus}")

    node, status = commands(page, "bus.example", {"bus.example:4222": f"{HOST}:{bus}"})
    ports = [page.port, next(page.testbed.ports), next(page.testbed.ports)]
    for port in ports:
        line = node.line.replace("/var/lib/troupe", f"machine-{port}")
        start_job(page, f"TROUPE_HTTP={HOST}:{port} TROUPE_NAME=machine-{port} {line}")
    await_ready(page.port)
    page.run(f"export TROUPE_URL={page.url}")
    shown = page.execute(status, 0).stdout
    assert all(f"machine-{port}" in shown for port in ports), shown
    assert plain_request(page.port, "GET", "/v1/cluster")[0] == 401


@covers("docs/operate/recovery.md")
def recovery(page: Page) -> None:
    nodes = Nodes(page, ["node-1", "node-2", "node-3"], shards=8, groups=2)
    deploy(page, COUNTER)
    page.run("troupe call Counter/apples add 3")
    page.run_block("confirm-clocks --yes")

    lost_id = node_ids(page)["node-3"]
    nodes.servers.pop().kill()
    nodes.add("node-4")
    page.wait_for("troupe cluster status", "silent")
    page.run_block("the old id has the state", {"5329483637130": str(lost_id)})
    until("the old id to be removed", lambda: lost_id not in node_ids(page).values())
    nodes.await_redundancy()

    survivor, *lost = nodes.servers
    for server in lost:
        server.kill()
    page.wait_for("troupe cluster status", "node-2 … silent")
    page.wait_for("troupe cluster status", "node-4 … silent")
    *procedure, remove = commands(page, "--system", {"http://node-1:7070": survivor.url})
    # With two groups, `--shard` recovers one and leaves the other to `--all`.
    procedure[2:2] = commands(page, "--shard 3")
    for preview, recover in zip(procedure[::2], procedure[1::2], strict=False):
        page.wait_for(f"{preview.line.partition('#')[0]} 2>&1", "nothing was changed")
        page.execute(recover, 0)
    page.execute(remove, 0)
    assert page.run("troupe call Counter/apples add 4").strip() == "7"


@covers("docs/operate/storage.md")
def storage(page: Page) -> None:
    nodes = Nodes(page, ["node-3"], shards=2)
    deploy(page, COUNTER.replace("Counter", "Hoarder"))
    page.run("troupe call Hoarder/1 add 3")

    *cleanup, drain = commands(page, "troupe kill --all", {"/mnt/other/": ""})
    for command in cleanup:
        page.execute(command, 0)
    page.run("troupe restore --check cluster.backup")
    assert "Hoarder/1" not in page.run("troupe list Hoarder")
    assert str(20 << 30) in page.run("troupe quota show --output json")

    nodes.add("node-4")
    page.execute(drain, 0)
    leaders = {shard["leader"] for shard in output_of(page, "troupe cluster status")["shards"]}
    assert leaders == {node_ids(page)["node-4"]}


@covers("docs/operate/upgrade.md")
def upgrade(page: Page) -> None:
    """Starts from the data of `cb662db7`. tests/operations/rollback.py also returns to its binary."""
    page.run(f"tar -xf {ROOT / 'tests/released/format-5-semantics-7/data.tar.xz'} ./node-killed")
    page.run("export TROUPE_HOLD_UPGRADE=true")
    page.run("troupe node --cluster released --data node-killed/node-1")
    assert output_of(page, "troupe cluster semantics")["semantics"] == 7

    status, finalize = commands(page, "cluster finalize")
    assert "held" in page.execute(status, 0).stdout
    page.execute(finalize, 0)
    assert output_of(page, "troupe cluster semantics")["semantics"] == 8
    assert "held" not in page.run("troupe cluster semantics")
