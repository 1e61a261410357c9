"""Lets Prometheus scrape a real cluster with the shipped configuration, and checks that faults fire their alerts."""

import contextlib
import json
import math
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import shipped
from testbed import HOST, Bucket, Cluster, Failure, Prometheus, Testbed, run, until
from workload import Service, Workload

MIB = 1 << 20
NODES = ("node-1", "node-2", "node-3")
DISK_MIB, RESERVE_MIB = 512, 48
BACKUP_SECONDS = 10
HEALTHY_SECONDS = 25
# Latency depends on the machine's other load. promtool tests this alert.
IGNORED_ALERT = "TroupeCommitsSlow"
NAMESPACE_VARIABLE = "TROUPE_TEST_OWN_MOUNTS"


def enter_mount_namespace() -> None:
    """Restarts the test in a mount namespace, in which it can create small disks that disappear with it."""
    if NAMESPACE_VARIABLE in os.environ:
        return
    unshare = ["unshare", "--mount", *([] if os.getuid() == 0 else ["--map-root-user"])]
    if not shutil.which("unshare") or subprocess.run([*unshare, "true"], capture_output=True).returncode != 0:
        print("monitoring: not available: filling a disk requires `unshare --mount` on Linux", file=sys.stderr)
        sys.exit(3)
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, NAMESPACE_VARIABLE: "1"})


@contextlib.contextmanager
def small_disks(testbed: Testbed) -> Iterator[None]:
    """Gives each node a disk of its own, so that the alerts do not depend on this machine's free space."""
    with contextlib.ExitStack() as stack:
        for name in NODES:
            data = testbed.directory / name / "data"
            data.mkdir(parents=True)
            run("mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m,mode=700", "tmpfs", data)
            stack.callback(run, "umount", "--lazy", data)
        yield


def shorten(rules: str) -> str:
    """Turns each 90 seconds of a `for` duration or a range into one second, with a minimum of a few scrapes."""

    def shortened(match: re.Match[str]) -> str:
        seconds = int(match[2]) * {"m": 60, "h": 3600}[match[3]]
        return f"{match[1]}{max(seconds // 90, 10 if match[1] == '[' else 4)}s"

    rules = rules.replace("(troupe_service_queue_age_seconds) > 300", "(troupe_service_queue_age_seconds) > 10")
    return re.sub(r"(for: |\[)(\d+)([mh])\b", shortened, rules)


def start_prometheus(testbed: Testbed, cluster: Cluster) -> Prometheus:
    """Follows docs/operate/monitoring.md, but with the test's addresses and shorter durations."""
    directory = shutil.copytree(shipped.DIRECTORY, testbed.directory / "monitoring")
    token = cluster.command("secrets", "token", cluster.secrets, "prometheus", "--may", "status")
    (directory / "prometheus.token").write_text(token)
    shutil.copy(cluster.secrets / "ca.crt", directory)
    rules, config = directory / "alerts.yaml", directory / "prometheus.yaml"
    rules.write_text(shorten(rules.read_text()))
    targets = json.dumps([f"{HOST}:{node.port}" for node in cluster.nodes])
    text, count = re.subn(r"targets: \[.*\]", f"targets: {targets}", config.read_text())
    if count != 1:
        raise Failure("prometheus.yaml must have one list of targets, on one line")
    config.write_text(re.sub(r"_interval: \w+", "_interval: 1s", text))
    return Prometheus(testbed, config)


class Drill:
    def __init__(self, cluster: Cluster, bucket: Bucket, prometheus: Prometheus) -> None:
        self.cluster, self.bucket, self.prometheus = cluster, bucket, prometheus
        self.start = time.time()

    def active(self) -> dict[str, list[dict[str, str]]]:
        """Returns the labels of the firing alerts by name, and checks that their descriptions were filled in."""
        found: dict[str, list[dict[str, str]]] = {}
        for alert in self.prometheus.get("alerts")["alerts"]:
            if re.search(r"\{\{|<no value>|error expanding|^ |  | \.", alert["annotations"]["description"]):
                raise Failure(f"a broken description: {alert}")
            if alert["state"] == "firing" and alert["labels"]["alertname"] != IGNORED_ALERT:
                found.setdefault(alert["labels"]["alertname"], []).append(alert["labels"])
        return found

    def await_firing(self, fault: str, **expected: str | None) -> None:
        """Waits until each alert fires exactly once: for the given node, or with `None` for the whole cluster."""
        ports = {node.name: f"{HOST}:{node.port}" for node in self.cluster.nodes}
        wanted = {name: [(Cluster.NAME, node and ports[node])] for name, node in expected.items()}

        def is_firing() -> bool:
            active = self.active()
            labels = {name: active.get(name, []) for name in wanted}
            return wanted == {
                name: [(each["troupe_cluster"], each.get("instance")) for each in labels[name]] for name in wanted
            }

        try:
            until(f"{', '.join(expected)} after {fault}", is_firing)
        finally:
            self.report(f"{fault}: {', '.join(sorted(self.active()))}")

    def await_quiet(self, repair: str) -> None:
        try:
            until(f"all alerts to resolve after {repair}", lambda: self.cluster.is_ready() and not self.active())
        finally:
            self.report(f"{repair}: {', '.join(self.active()) or 'no alerts'}")

    def report(self, text: str) -> None:
        print(f"{time.time() - self.start:4.0f} s  {text}", flush=True)

    def stay_healthy(self) -> None:
        until("all nodes to be scraped", lambda: len(self.prometheus.query("troupe_ready == 1")) == len(NODES))
        until("a backup", lambda: self.prometheus.query("troupe_backup_bytes > 0"))
        self.await_quiet("starting")
        end = time.monotonic() + HEALTHY_SECONDS
        while time.monotonic() < end:
            if active := self.active():
                raise Failure(f"alerts fire on a healthy cluster: {active}")
            time.sleep(0.5)
        self.report(f"healthy for {HEALTHY_SECONDS} s: no alerts")

    def kill_node(self) -> None:
        node = self.cluster.nodes[2]
        node.kill()
        self.await_firing(
            "killing a node", TroupeNodeDown=node.name, TroupeNodeSilent=None, TroupeShardsUnderReplicated=None
        )
        if critical := {"TroupeClusterDown", "TroupeShardsLeaderless"} & set(self.active()):
            raise Failure(f"{critical} fired although the cluster has a quorum")
        other = self.cluster.nodes[1]
        other.kill()
        self.await_firing("killing a second node", TroupeShardsLeaderless=None, TroupeNodeNotReady="node-1")
        node.start()
        other.start()
        self.await_quiet("restarting both")

    def fill_disk(self) -> None:
        node = self.cluster.nodes[1]
        ballast = node.data / "ballast"
        with ballast.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - RESERVE_MIB * MIB * 3 // 4)
        self.await_firing("filling a disk", TroupeDiskFull=node.name, TroupeDiskSpaceLow=node.name)
        ballast.unlink()
        self.await_quiet("freeing the space")

    def stop_backups(self) -> None:
        self.bucket.server.kill()
        self.await_firing(
            "stopping the S3 server", TroupeBackupErrors=None, TroupeBackupLate=None, TroupeBackupsMissed=None
        )
        self.bucket.server.start()
        self.await_quiet("restarting it")

    def stall_service(self) -> None:
        self.cluster.command("send", "Quote/unanswered", "{}")
        self.await_firing("calling a service without a process", TroupeServiceStalled=None)
        self.cluster.command("kill", "--yes", "Quote/unanswered")
        self.await_quiet("killing the caller")

    def suspend_run(self) -> None:
        """The run stays suspended, so that the dashboard has data for it."""
        self.cluster.command("deploy", Path(__file__).with_name("buggy.js"))
        self.cluster.command("start", "Buggy")
        self.await_firing("starting a run with a bug", TroupeRunsSuspended=None)

    def check_rules(self) -> None:
        """Every rule evaluates, and the nodes export every metric that the rules use."""
        for group in self.prometheus.get("rules")["groups"]:
            if broken := [rule for rule in group["rules"] if rule["health"] != "ok"]:
                raise Failure(f"rules failed: {broken}")
        exported = {name.removesuffix("_bucket") for name in self.prometheus.get("label/__name__/values")}
        used = {name for rule in shipped.alerts().values() for name in shipped.metric_names(shipped.expression(rule))}
        if missing := used - exported:
            raise Failure(f"the rules use metrics that no node exported: {sorted(missing)}")

    def check_dashboard(self) -> None:
        """Runs the queries as Grafana does, over the time of the drill, with a value chosen for each variable."""
        variables = {"__rate_interval": "10s"}
        for name, text in shipped.variable_queries().items():
            selector, label = shipped.expand(text, variables).removeprefix("label_values(")[:-1].rsplit(", ", 1)
            if not (values := self.prometheus.get(f"label/{label}/values", {"match[]": selector})):
                raise Failure(f"the dashboard's variable {name} has no values")
            variables[name] = "|".join(values)
        period = {"start": str(self.start), "end": str(time.time()), "step": "1"}
        problems = []
        for query in shipped.queries():
            parameters = {"query": shipped.expand(query.expression, variables)}
            path, extra = ("query", {}) if query.is_instant else ("query_range", period)
            result = self.prometheus.get(path, {**parameters, **extra})["result"]
            values = [float(value) for each in result for _, value in each.get("values") or [each["value"]]]
            legends = {shipped.legend(query, each["metric"]) for each in result}
            if not any(map(math.isfinite, values)):
                problems.append(f"{query.panel} has no data: {parameters['query']}")
            elif len(legends) < len(result) or any("{{" in legend for legend in legends):
                problems.append(f"{query.panel} has series without a distinct legend: {sorted(legends)}")
        if problems:
            raise Failure("\n  ".join(["the dashboard", *problems]))
        self.report(f"all {len(shipped.queries())} queries of the dashboard return data")


def run_drill(testbed: Testbed, troupe: Path) -> None:
    service, bucket = Service(), Bucket(testbed)
    bucket.create()
    settings = {
        # Each node leads a group, so that every fault also moves a leadership.
        "groups": len(NODES),
        "http_allow": [service.address],
        "disk_reserve_mib": RESERVE_MIB,
        "backup_to": f"s3://{Bucket.NAME}/drill",
        "backup_recipients": ["none"],
        "backup_schedule": f"{BACKUP_SECONDS}s",
    }
    with small_disks(testbed):
        cluster = Cluster(testbed, troupe, settings, bucket.variables)
        workload = Workload(cluster, service, load=1)
        create_backlog(cluster)
        drill = Drill(cluster, bucket, start_prometheus(testbed, cluster))
        workload.start({workload.add: 3, workload.ship: 0.5, workload.order: 0.5, workload.read: 1})
        drill.stay_healthy()
        drill.kill_node()
        drill.fill_disk()
        drill.stop_backups()
        drill.stall_service()
        workload.stop()
        workload.verify()
        drill.suspend_run()
        drill.check_rules()
        drill.check_dashboard()


def create_backlog(cluster: Cluster) -> None:
    """Leaves a message in a mailbox, because its metric exists only meanwhile."""
    message = json.dumps({"type": "add", "amount": 1})
    cluster.command("send", "Counter/paused", message)
    cluster.command("pause", "Counter/paused")
    cluster.command("send", "Counter/paused", message)
