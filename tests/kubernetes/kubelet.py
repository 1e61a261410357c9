"""Stands in for the kubelets, the volume provisioner and DNS: runs each scheduled pod's containers as processes.

A pod gets its own network namespace. A container runs as the pod's user in a root directory that has this machine's
/usr, the binaries under test, and the container's volume mounts. Images and resource limits are ignored. Probes run
every second and only decide readiness.
"""

import base64
import itertools
import os
import re
import shlex
import shutil
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from chart import tool
from control_plane import HOST, api, http, shell, try_api

ZONES = {f"host-{number}": f"zone-{number % 3}" for number in range(6)}
ENTRYPOINTS = {"troupe": "troupe", "nats": "nats-server"}


def replace_file(path: Path, content: bytes, mode: int = 0o644, group: int = 0) -> None:
    if path.exists() and path.read_bytes() == content:
        return
    partial = path.with_name(".partial")
    partial.write_bytes(content)
    partial.chmod(mode)
    os.chown(partial, 0, group)
    partial.replace(path)


def make_volume(path: Path, group: int) -> Path:
    path.mkdir(parents=True, exist_ok=True)
    os.chown(path, 0, group)
    path.chmod(0o2775)
    return path


def expand(text: str, environment: dict[str, str]) -> str:
    """Replaces $(NAME) and $$ as Kubernetes does."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda m: environment.get(m[1], m[0]) if m[1] else "$", text)


class Pod:
    def __init__(self, kubelet: Kubelet, manifest: Any, number: int) -> None:
        self.kubelet, self.manifest, self.spec = kubelet, manifest, manifest["spec"]
        self.name, self.namespace = manifest["metadata"]["name"], manifest["metadata"]["namespace"]
        self.prefix = f"/api/v1/namespaces/{self.namespace}"
        self.ip, self.network = f"10.77.1.{number}", f"pod{number}"
        self.directory = kubelet.directory / "pods" / f"{self.namespace}.{self.name}.{number}"
        self.directory.mkdir(parents=True)
        self.volumes: dict[str, Path] = {}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.status: dict[str, Any] = {}
        self.ready = self.stopped = False
        self.deleted = threading.Event()

    def log(self, container: str) -> str:
        path = self.directory / f"{container}.log"
        return path.read_text() if path.exists() else ""

    def source_files(self, source: Any) -> dict[str, bytes] | None:
        """Returns the files of one source of a projected volume, or None if something that it requires is missing."""
        [(kind, selector)] = source.items()
        if kind == "serviceAccountToken":
            path = f"{self.prefix}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            status, issued = try_api("POST", path, {"spec": {}})
            return {selector["path"]: issued["status"]["token"].encode()} if status == 201 else None
        name = selector.get("name") or selector["secretName"]
        status, found = try_api("GET", f"{self.prefix}/{kind.lower()}s/{name}")
        data = found.get("data", {}) if status == 200 else {}
        paths = {item["key"]: item["path"] for item in selector.get("items", [])} or {key: key for key in data}
        if (status != 200 or paths.keys() - data.keys()) and not selector.get("optional"):
            return None
        decode = base64.b64decode if kind == "secret" else str.encode
        return {path: decode(data[key]) for key, path in paths.items() if key in data}

    def sync_volumes(self) -> bool:
        group = self.spec["securityContext"]["fsGroup"]
        for volume in self.spec["volumes"]:
            [(kind, spec)] = [item for item in volume.items() if item[0] != "name"]
            if kind == "persistentVolumeClaim":
                if volume["name"] not in self.volumes:
                    claim = api("GET", f"{self.prefix}/persistentvolumeclaims/{spec['claimName']}")
                    path = make_volume(self.kubelet.directory / "volumes" / claim["spec"]["volumeName"], group)
                    (path / "lost+found").mkdir(mode=0o700, exist_ok=True)
                    self.volumes[volume["name"]] = path
                continue
            path = self.volumes[volume["name"]] = make_volume(self.directory / volume["name"], group)
            for source in [] if kind == "emptyDir" else spec.get("sources", [{kind: spec}]):
                if "serviceAccountToken" in source and self.processes:
                    continue
                if (files := self.source_files(source)) is None:
                    return False
                for name, content in files.items():
                    replace_file(path / name, content, spec["defaultMode"], group)
        return True

    def environment(self, container: Any) -> dict[str, str]:
        variables = {"PATH": "/opt:/usr/bin:/usr/sbin", "KUBERNETES_SERVICE_HOST": HOST}
        variables["KUBERNETES_SERVICE_PORT"] = "6443"
        fields = {f"metadata.labels['{key}']": value for key, value in self.manifest["metadata"]["labels"].items()}
        fields.update({"metadata.name": self.name, "spec.nodeName": self.spec["nodeName"]})
        for variable in container.get("env", []):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = fields.get(source["fieldRef"]["fieldPath"], "")
            elif "secretKeyRef" in source:
                secret = api("GET", f"{self.prefix}/secrets/{source['secretKeyRef']['name']}")
                value = base64.b64decode(secret["data"][source["secretKeyRef"]["key"]]).decode()
            else:
                value = expand(variable.get("value", ""), variables)
            variables[variable["name"]] = value
        return variables

    def execute(self, container: Any, command: list[str]) -> subprocess.Popen[bytes]:
        root, user = self.kubelet.root, self.spec["securityContext"]
        script = []
        for mount in container["volumeMounts"]:
            target = root / mount["mountPath"].lstrip("/")
            target.mkdir(parents=True, exist_ok=True)
            options = "bind,ro" if mount.get("readOnly") else "bind"
            script.append(shlex.join(["mount", "-o", options, str(self.volumes[mount["name"]]), str(target)]))
        identity = [f"--userspec={user['runAsUser']}:{user['runAsGroup']}", f"--groups={user['fsGroup']}"]
        script.append(shlex.join(["exec", "chroot", *identity, str(root), *command]))
        enter = ["nsenter", f"--net=/run/netns/{self.network}", "unshare", "--mount", "sh", "-ec", "\n".join(script)]
        with open(self.directory / f"{container['name']}.log", "ab") as log:
            return subprocess.Popen(enter, env=self.environment(container), stdout=log, stderr=log)

    def start(self, container: Any) -> None:
        command = container.get("command", [ENTRYPOINTS[container["image"].split(":")[0]]]) + container.get("args", [])
        variables = self.environment(container)
        self.processes[container["name"]] = self.execute(container, [expand(part, variables) for part in command])

    def probe(self, container: Any, kind: str) -> bool:
        if kind not in container:
            return True
        request = container[kind]["httpGet"]
        [port] = [port["containerPort"] for port in container["ports"] if port["name"] == request["port"]]
        return 200 <= http("GET", f"{request['scheme'].lower()}://{self.ip}:{port}{request['path']}")[0] < 400

    def report(self, phase: str, ready: bool = False) -> None:
        self.ready = ready
        if self.status != (status := {"phase": phase, "ready": ready}):
            self.status = status
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]
            patch = {"phase": phase, "podIP": self.ip, "conditions": conditions}
            uid = {"uid": self.manifest["metadata"]["uid"]}
            try_api("PATCH", f"{self.prefix}/pods/{self.name}/status", {"metadata": uid, "status": patch})

    def initialise(self) -> bool:
        while not self.sync_volumes():
            if self.deleted.wait(0.5):
                return False
        for container in self.spec.get("initContainers", []):
            self.start(container)
            while (code := self.processes[container["name"]].poll()) != 0:
                if self.deleted.wait(0.1 if code is None else 2):
                    return False
                if code is not None:
                    self.start(container)
        return True

    def supervise(self) -> None:
        containers = self.spec["containers"]
        for container in containers:
            self.start(container)
        for second in itertools.count():
            for container in containers:
                if (code := self.processes[container["name"]].poll()) is None:
                    continue
                if self.spec["restartPolicy"] == "Never":
                    return self.report("Failed" if code else "Succeeded")
                last_line = self.log(container["name"]).strip().rpartition("\n")[2]
                self.kubelet.incidents.append(f"{self.name}: {container['name']} exited with {code}: {last_line}")
                self.start(container)
            kinds = ["readinessProbe"] if self.ready else ["startupProbe", "livenessProbe", "readinessProbe"]
            self.report("Running", all(self.probe(container, kind) for container in containers for kind in kinds))
            if second % 5 == 4:
                self.sync_volumes()
            if self.deleted.wait(1):
                return

    def terminate(self) -> None:
        self.ready = False
        for container in self.spec["containers"]:
            if "lifecycle" in container and container["name"] in self.processes:
                time.sleep(container["lifecycle"]["preStop"]["sleep"]["seconds"])
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait(self.spec["terminationGracePeriodSeconds"])
        if self.kubelet.loses_volumes and "data" in self.volumes:
            shutil.rmtree(self.volumes["data"])

    def run(self) -> None:
        inside = f"ip -netns {self.network}"
        shell(f"""
            ip netns add {self.network}
            ip link add name {self.network} up master pods type veth peer name eth0 netns {self.network}
            {inside} address add {self.ip}/16 dev eth0; {inside} link set eth0 up; {inside} link set lo up""")
        self.report("Pending")
        if self.initialise():
            self.supervise()
        self.deleted.wait()
        self.terminate()
        self.stopped = True
        shell(f"ip link delete {self.network}; ip netns delete {self.network}")
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.manifest["metadata"]["uid"]}}
        try_api("DELETE", f"{self.prefix}/pods/{self.name}", options)


class Kubelet:
    def __init__(self, directory: Path) -> None:
        # The root is outside `directory`, so that deleting that can never descend into the mounted /usr.
        self.directory, self.root = directory, Path("/run/root")
        self.pods: dict[str, Pod] = {}
        # Crashes of containers, and errors of this runner.
        self.incidents: list[str] = []
        # Whether a pod's data disappears when the pod stops, as it does on a machine's local disk.
        self.loses_volumes = False
        shell(f"""
            mount -t tmpfs tmpfs /run; mkdir -p {self.root}/{{usr,dev,proc,etc,opt}}; cd {self.root}
            mount -o bind,ro /usr usr; mount --rbind /dev dev; mount --bind /proc proc; ln -s usr/{{bin,lib,lib64}} .
            echo 'hosts: files' > etc/nsswitch.conf; echo 'multi on' > etc/host.conf; cp -rL /etc/ssl etc
            install {shlex.quote(tool("TROUPE"))} opt/troupe; install {shlex.quote(tool("NATS"))} opt/nats-server""")
        capacity = {"cpu": "8", "memory": "32Gi", "pods": "110"}
        for name, zone in ZONES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            node = {"metadata": {"name": name, "labels": labels}, "status": {"capacity": capacity}}
            api("POST", "/api/v1/nodes", node)
        threading.excepthook = lambda error: self.incidents.append(repr(error.exc_value))
        threading.Thread(target=self.run, daemon=True).start()

    def find(self, namespace: str, name: str) -> list[Pod]:
        """Returns the past and present pods whose name matches a pattern, oldest first."""
        return [pod for pod in list(self.pods.values()) if pod.namespace == namespace and re.fullmatch(name, pod.name)]

    def provision_volumes(self) -> None:
        for claim in api("GET", "/api/v1/persistentvolumeclaims")["items"]:
            if "volumeName" not in claim["spec"]:
                reference = {key: claim["metadata"][key] for key in ["name", "namespace", "uid"]}
                spec = {"claimRef": reference, "capacity": claim["spec"]["resources"]["requests"]}
                spec.update(accessModes=claim["spec"]["accessModes"], hostPath={"path": "/unused"})
                try_api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": reference["uid"]}, "spec": spec})

    def publish_names(self) -> None:
        lines = ["127.0.0.1 localhost"]
        for service in api("GET", "/api/v1/services")["items"]:
            name, namespace, spec = service["metadata"]["name"], service["metadata"]["namespace"], service["spec"]
            for pod in self.find(namespace, ".*"):
                selected = spec.get("selector", {}).items() <= pod.manifest["metadata"]["labels"].items()
                if selected and not pod.stopped and (pod.ready or spec.get("publishNotReadyAddresses")):
                    host = f"{pod.name}.{name}" if pod.spec.get("subdomain") == name else name
                    lines.append(f"{pod.ip} {host}.{namespace}.svc.cluster.local")
        replace_file(self.root / "etc/hosts", "\n".join([*lines, ""]).encode())

    def run(self) -> None:
        while True:
            time.sleep(0.5)
            scheduled = api("GET", "/api/v1/pods?fieldSelector=spec.nodeName!=")["items"]
            manifests = {manifest["metadata"]["uid"]: manifest for manifest in scheduled}
            for uid in manifests.keys() - self.pods.keys():
                self.pods[uid] = Pod(self, manifests[uid], len(self.pods) + 1)
                threading.Thread(target=self.pods[uid].run, daemon=True).start()
            for uid, pod in self.pods.items():
                if uid not in manifests or "deletionTimestamp" in manifests[uid]["metadata"]:
                    pod.deleted.set()
            self.provision_volumes()
            self.publish_names()
