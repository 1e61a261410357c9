"""Installs and operates releases on a real control plane, with the stand-in kubelet."""

import base64
import contextlib
import itertools
import json
import os
import re
import sys
import tempfile
import threading
import unittest
from pathlib import Path

import control_plane
from chart import IMAGE, REPOSITORY, SECURED, VARIANTS, helm, tool
from control_plane import HOST, api, http, serve, shell, try_api, wait
from kubelet import ZONES, Kubelet

COUNTERS = 8
# A debug build shares the machine with a control plane, so its responses take longer than a network's round trip.
SETTINGS = {"shards": 4, "groups": 2, "round_trip_ms": 120, "log_format": "text"}
QUICK = {"minReadySeconds": 0, "shutdownDelaySeconds": 1, "settings": SETTINGS}


def setUpModule():
    global directory, kubelet
    assert os.getpid() == 1, "these tests change the network and the mounts; start them with run.py --long"
    directory = Path(tempfile.mkdtemp())
    os.environ["PATH"] = f"/run/root/opt:{Path(tool('AGE')).parent}:{os.environ['PATH']}"
    control_plane.start(directory)
    kubelet = Kubelet(directory)


def stop(server):
    server.kill()
    server.wait()


class Release:
    """The release `troupe` in its own namespace, which enforces the `restricted` Pod Security level."""

    def __init__(self, namespace, values):
        self.namespace, self.values = namespace, values
        self.prefix = f"/api/v1/namespaces/{namespace}"
        self.directory = directory / namespace
        self.directory.mkdir()
        self.token = ""
        self.acknowledged = 0
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        api("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})

    def put_secret(self, name, files):
        data = {key: base64.b64encode(text.encode()).decode() for key, text in files.items()}
        if try_api("PATCH", f"{self.prefix}/secrets/{name}", {"data": data})[0] == 404:
            api("POST", f"{self.prefix}/secrets", {"metadata": {"name": name}, "data": data})

    def put_directory(self, secret, name):
        self.put_secret(secret, {file.name: file.read_text() for file in (self.directory / name).iterdir()})

    def create_secrets(self):
        shell(
            "troupe secrets new secrets --admin ann > admin.token; openssl rand -hex 32 > secrets/nats.password",
            self.directory,
        )
        self.token = (self.directory / "admin.token").read_text().strip()
        self.put_directory("troupe-secrets", "secrets")

    def issue_certificate(self, secret, names):
        shell(
            f"""mkdir tls; key='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
            openssl req -x509 $key -subj /CN=authority -keyout ca.key -out tls/ca.crt
            openssl req $key -subj /CN=troupe -keyout tls/tls.key | openssl x509 -req -CA tls/ca.crt -CAkey ca.key \
              -out tls/tls.crt -extfile <(echo 'subjectAltName={",".join(f"DNS:{name}" for name in names)}')""",
            self.directory,
        )
        self.put_directory(secret, "tls")

    def try_apply(self, *options, **changes):
        options = ["--install", "--namespace", self.namespace, "--timeout", "300s", *options]
        return helm("upgrade", *options, "troupe", values={**self.values, **changes})

    def apply(self, *options, **changes):
        done = self.try_apply(*options, **changes)
        assert done.returncode == 0, done.stderr
        self.values = {**self.values, **changes}

    def uninstall(self):
        shell(f"{tool('HELM')} uninstall troupe --namespace {self.namespace} --ignore-not-found")
        api("DELETE", f"/apis/batch/v1/namespaces/{self.namespace}/jobs?propagationPolicy=Background")
        api("DELETE", f"{self.prefix}/persistentvolumeclaims")
        wait("the pods have stopped", lambda: all(pod.stopped for pod in kubelet.find(self.namespace, ".*")))

    def pod(self, name):
        """Returns the latest pod whose name matches, waiting for the first."""
        return wait(f"the pod {name} exists", lambda: kubelet.find(self.namespace, name))[-1]

    def ready(self):
        return [pod for pod in kubelet.find(self.namespace, r"troupe-\d+") if pod.ready]

    def request(self, method, path, body=None, key="", turn=0):
        pods = wait("a pod is ready", self.ready)
        scheme = "https" if self.values.get("tls") else "http"
        headers = {"Authorization": f"Bearer {self.token}", **({"Idempotency-Key": key} if key else {})}
        return http(method, f"{scheme}://{pods[turn % len(pods)].ip}:7070{path}", body, headers)

    def status(self):
        code, status = self.request("GET", "/v1/cluster")
        assert code == 200, status
        return status

    def await_members(self, count):
        expected = [(f"troupe-{ordinal}", "live") for ordinal in range(count)]
        wait(f"{count} pods are ready", lambda: len(self.ready()) == count)
        members = lambda: sorted((node["name"], node["state"]) for node in self.status()["nodes"])  # noqa: E731
        wait(f"the members are {expected}", lambda: members() == expected)

    def await_replicas_everywhere(self):
        wait("every node holds replicas", lambda: all(node["replicas"] for node in self.status()["nodes"]))

    def deploy(self):
        script = REPOSITORY / "node/src/templates/counter.js"
        url = f"http://{self.ready()[0].ip}:7070"
        token = "TROUPE_TOKEN_FILE=admin.token" if self.token else ""
        shell(f"{token} troupe deploy --url {url} {script}", self.directory)

    def insist(self, method, path, body=None, key=""):
        """Repeats a request to a counter on one pod after another, until it succeeds."""
        turns = itertools.count(self.acknowledged)

        def attempt():
            code, response = self.request(method, f"/v1/workers/Counter/instances/{path}", body, key, next(turns))
            assert code in (0, 200, 202, 429, 503), response
            return response if code == 200 else None

        return wait(f"{method} {path} succeeds", attempt, 60)

    def write(self):
        number = self.acknowledged
        self.insist("POST", f"c{number % COUNTERS}/messages?wait=turn", {"type": "add", "args": [1]}, str(number))
        self.acknowledged += 1

    def total(self):
        return sum(self.insist("GET", f"c{counter}")["state"][0]["total"] for counter in range(COUNTERS))

    @contextlib.contextmanager
    def under_load(self):
        """Writes continuously, and then checks that the counters contain exactly the acknowledged writes."""
        done, before = threading.Event(), self.acknowledged

        def write():
            while not done.wait(0.1):
                self.write()

        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        try:
            yield
            wait("every counter was written", lambda: self.acknowledged >= before + COUNTERS)
        finally:
            done.set()
            writer.join()
        total = self.total()
        assert total == self.acknowledged, f"{self.acknowledged} writes were acknowledged, but the total is {total}"
        print(f"[{total} writes] ", end="", file=sys.stderr, flush=True)


class Cluster(unittest.TestCase):
    def release(self, namespace, values):
        release = Release(namespace, values)
        self.addCleanup(release.uninstall)
        return release

    @contextlib.contextmanager
    def diagnosed(self):
        """Fails if a container crashed, and shows the logs of the running pods after any failure."""
        kubelet.incidents.clear()
        try:
            yield
            self.assertEqual(kubelet.incidents, [])
        except Exception:
            print(*kubelet.incidents, sep="\n", file=sys.stderr)
            for pod in kubelet.pods.values():
                for container in [] if pod.stopped else pod.processes:
                    lines = pod.log(container).splitlines()[-15:]
                    print(f"--- {pod.name} {container} {pod.status}", *lines, sep="\n", file=sys.stderr)
            raise

    def assert_healthy_in_docker(self, pod, expected=True):
        """Runs the image's health check in a pod."""
        check = re.search(r"HEALTHCHECK.*?CMD (.*?[^\\])\n", (REPOSITORY / "deploy/Dockerfile").read_text(), re.S)[1]
        self.assertEqual(pod.execute(pod.spec["containers"][0], ["sh", "-c", check]).wait(), 0 if expected else 1)

    def assert_spread_over_zones(self, release):
        zones = {pod.name: ZONES[pod.spec["nodeName"]] for pod in release.ready()}
        self.assertEqual({node["name"]: node["zone"] for node in release.status()["nodes"]}, zones)
        self.assertEqual(len(set(zones.values())), 3)
        self.assertEqual(len({pod.spec["nodeName"] for pod in release.ready()}), len(zones))

    def test_the_api_server_accepts_every_variant(self):
        for name, values in VARIANTS.items():
            with self.subTest(name):
                # No node has this label, so the pods are admitted but never run.
                release = self.release(name, {**values, "nodeSelector": {"absent": "label"}})
                release.apply()
                count = values.get("replicas", 3) + {"open": 1, "public-certificate": 0}.get(name, 3)
                pods = f"{release.prefix}/pods"
                wait("all pods are admitted", lambda: len(api("GET", pods)["items"]) == count, 30)  # noqa: B023
                release.apply("--no-hooks", replicas=4, image={"repository": "troupe", "tag": "next"})
        # The API server does refuse what is wrong.
        release = self.release("refused", {**SECURED, "securityContext": {"allowPrivilegeEscalation": True}})
        release.apply()
        wait("a pod is refused", lambda: "violates PodSecurity" in str(api("GET", f"{release.prefix}/events")), 30)
        refused = release.try_apply("--no-hooks", securityContext={"misspelled": True})
        self.assertIn("misspelled", refused.stderr)
        self.assertNotEqual(refused.returncode, 0)

    def test_an_open_node_uses_an_existing_nats_and_grows_into_a_cluster(self):
        values = {**IMAGE, **QUICK, "open": True, "replicas": 1, "nats": {"url": f"nats://{HOST}:4222"}}
        release = self.release("growing", {**values, "zone": {"source": "pod"}, "spread": {"zones": "required"}})
        with self.diagnosed():
            release.apply()
            pod = release.pod("troupe-0")
            wait("the node runs", lambda: http("GET", f"http://{pod.ip}:7070/healthz")[0] == 200)
            self.assert_healthy_in_docker(pod, False)
            self.addCleanup(stop, serve(directory, tool("NATS"), f"--addr {HOST}"))
            release.await_members(1)
            self.assert_healthy_in_docker(pod)
            release.deploy()
            with release.under_load():
                release.apply("--wait", replicas=3)
            release.await_members(3)
            self.assert_spread_over_zones(release)

    def test_a_cluster_survives_replacement_destruction_and_scaling(self):
        storage = self.start_object_store()
        with self.diagnosed():
            old = self.release("shop", {**SECURED, **QUICK, "spread": {"zones": "required"}, "s3": storage})
            old.create_secrets()
            old.put_secret("s3", self.keys)
            recipient = shell("age-keygen -o identity 2>/dev/null; age-keygen -y identity", directory).strip()
            old.apply("--wait", backup={"to": "s3://backups/shop", "schedule": "5s", "recipients": [recipient]})
            old.await_members(3)
            self.assert_spread_over_zones(old)
            self.assertEqual(http("GET", f"http://{old.ready()[0].ip}:7070/v1/cluster")[0], 401)
            old.deploy()
            with old.under_load():
                self.replace_every_pod_and_volume(old)
                self.evict_one_pod_at_a_time(old)
            self.await_backup()
            old.uninstall()

            new = self.restore_with_tls(old)
            self.assertEqual(new.total(), old.acknowledged)
            with new.under_load():
                self.scale_down(new)
                self.scale_up(new)
                self.replace_the_restored_pod(new)
            self.add_a_nats_user(new)

    def start_object_store(self):
        self.keys = {"AWS_ACCESS_KEY_ID": "troupe", "AWS_SECRET_ACCESS_KEY": os.urandom(16).hex()}
        credentials = dict(zip(["accessKey", "secretKey"], self.keys.values(), strict=False))
        identity = {"name": "troupe", "credentials": [credentials], "actions": ["Admin", "Read", "Write", "List"]}
        (directory / "weed").mkdir()
        (directory / "weed/s3.json").write_text(json.dumps({"identities": [identity]}))
        options = f"server -dir=. -ip={HOST} -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=32"
        self.addCleanup(stop, serve(directory / "weed", tool("WEED"), f"{options} -s3 -s3.config=s3.json"))
        wait("the bucket exists", lambda: http("POST", f"http://{HOST}:8888/buckets/backups/")[0] == 201)
        return {"existingSecret": "s3", "region": "us-east-1", "endpoint": f"http://{HOST}:8333"}

    def await_backup(self):
        """Waits for a backup that started after this call. The first new one may have started earlier."""

        def backups():
            listing = http("GET", f"http://{HOST}:8888/buckets/backups/shop/", headers={"Accept": "application/json"})
            return {entry["FullPath"] for entry in listing[1]["Entries"] if ".backup" in entry["FullPath"]}

        before = backups()
        wait("two more backups exist", lambda: len(backups() - before) >= 2)

    def replace_every_pod_and_volume(self, release):
        before = {node["id"] for node in release.status()["nodes"]}
        # A misspelled setting stops the upgrade before it stops a pod.
        self.assertNotEqual(release.try_apply(settings={"shard": 4}).returncode, 0)
        self.assertIn("unknown field `shard`", release.pod("troupe-drain-.*").log("drain"))
        self.assertEqual(len(kubelet.find(release.namespace, r"troupe-\d+")), 3)
        kubelet.loses_volumes = True
        try:
            # A new image also restarts the NATS servers.
            release.apply("--wait", image={"repository": "troupe", "tag": "next"})
        finally:
            kubelet.loses_volumes = False
        release.await_members(3)
        self.assertEqual(before & {node["id"] for node in release.status()["nodes"]}, set())

    def evict_one_pod_at_a_time(self, release):
        def evict(name):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
            return try_api("POST", f"{release.prefix}/pods/{name}/eviction", eviction)[0]

        evicted = release.pod("troupe-0")
        wait("the budget allows an eviction", lambda: evict("troupe-0") == 201)
        self.assertEqual(evict("troupe-1"), 429)
        wait("the evicted pod has stopped", lambda: evicted.stopped)
        release.await_members(3)

    def restore_with_tls(self, old):
        tls = {"enabled": True, "issuerRef": {"name": "internal"}}
        release = self.release("restored", {**old.values, "replicas": 5, "tls": tls, "backup": {}})
        release.acknowledged = old.acknowledged
        release.create_secrets()
        release.put_secret("s3", self.keys)
        release.put_secret("backup-key", {"identity": (directory / "identity").read_text()})
        restore = {"from": "s3://backups/misspelled", "identity": {"name": "backup-key"}}
        release.apply(restore=restore)
        certificate = api("GET", "/apis/cert-manager.io/v1/namespaces/restored/certificates/troupe")["spec"]
        release.issue_certificate(certificate["secretName"], certificate["dnsNames"])

        # While the restore fails, the four other pods could form a cluster of their own.
        wait("the restore has failed twice", lambda: release.pod("troupe-0").log("prepare").count("misspelled") >= 2)
        for ordinal in range(1, 5):
            pod = release.pod(f"troupe-{ordinal}")
            wait("the pod waits", lambda: "waiting until" in pod.log("prepare"))  # noqa: B023
            self.assertNotIn("troupe", pod.processes)
        release.apply(restore={**restore, "from": "s3://backups/shop"})
        api("DELETE", f"{release.prefix}/pods?labelSelector=app.kubernetes.io/component=node")
        release.await_members(5)
        self.assert_spread_over_zones(release)
        self.assert_healthy_in_docker(release.pod("troupe-0"))
        wait("nodes connect directly", lambda: "connected directly" in release.pod("troupe-0").log("troupe"))
        return release

    def scale_down(self, release):
        # Otherwise the nodes that leave might have nothing to hand over.
        release.await_replicas_everywhere()
        release.put_secret("troupe-tokens", {"admin": "wrong"})
        self.assertNotEqual(release.try_apply(replicas=3).returncode, 0)
        self.assertIn("the key admin of the Secret troupe-tokens", release.pod("troupe-drain-.*").log("drain"))
        self.assertEqual(len(release.ready()), 5)

        release.put_secret("troupe-tokens", {"admin": release.token})
        staying, leaving = release.pod("troupe-0"), release.pod("troupe-4")
        held = []
        watcher = threading.Thread(target=lambda: (leaving.deleted.wait(), held.extend(release.status()["nodes"])))
        watcher.start()
        release.apply(replicas=3)
        watcher.join()
        self.assertEqual([node["replicas"] for node in held if node["name"] in ("troupe-3", "troupe-4")], [0, 0])
        self.assertEqual(len(release.status()["nodes"]), 3)
        self.assertEqual({len(shard["replicas"]) for shard in release.status()["shards"]}, {3})
        self.assertFalse(staying.deleted.is_set(), "scaling restarted a pod")

    def scale_up(self, release):
        volume = release.pod("troupe-3").volumes["data"]
        claims = api("GET", f"{release.prefix}/persistentvolumeclaims")["items"]
        kept = [claim["metadata"]["name"] for claim in claims if "deletionTimestamp" not in claim["metadata"]]
        self.assertEqual(kept, ["data-troupe-0", "data-troupe-1", "data-troupe-2"])
        release.apply("--wait", replicas=4)
        release.await_members(4)
        self.assertNotEqual(release.pod("troupe-3").volumes["data"], volume)
        release.await_replicas_everywhere()

    def replace_the_restored_pod(self, release):
        """With restore.from still set, a first pod that loses its volume must join instead of restoring."""
        lost, cluster = release.pod("troupe-0"), release.status()["id"]
        api("DELETE", f"{release.prefix}/persistentvolumeclaims/data-troupe-0")
        api("DELETE", f"{release.prefix}/pods/troupe-0")
        wait("the pod has stopped", lambda: lost.stopped)
        release.await_members(4)
        self.assertNotEqual(release.pod("troupe-0").volumes["data"], lost.volumes["data"])
        self.assertEqual(release.status()["id"], cluster)

    def add_a_nats_user(self, release):
        shell("troupe secrets key secrets billing --may 'serve default/Billing'", release.directory)
        release.put_directory("troupe-secrets", "secrets")
        pod = release.pod("troupe-nats-0")
        wait("NATS has reloaded", lambda: "Reloaded server configuration" in pod.log("nats"))
        self.assertIn("# billing", (pod.volumes["run"] / "users.conf").read_text())
        routes = http("GET", f"http://{pod.ip}:8222/routez")[1]["routes"]
        self.assertEqual({route["remote_name"] for route in routes}, {"troupe-nats-1", "troupe-nats-2"})
        self.assertEqual(release.total(), release.acknowledged)
