"""A Kubernetes control plane in the test's own network namespace: etcd, API server, controllers and scheduler."""

import contextlib
import json
import os
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from chart import tool

# The address of the bridge that connects the pods.
HOST = "10.77.0.1"
TOKEN = "administrator"
CONTROLLERS = (
    "statefulset,job,disruption,garbagecollector,serviceaccount,root-ca-cert-publisher,persistentvolume-binder,"
    "pvc-protection"
)

UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname = False
UNVERIFIED.verify_mode = ssl.CERT_NONE
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=UNVERIFIED))



def http(method: str, url: str, body: Any = None, headers: dict[str, str] | None = None) -> tuple[int, Any]:
    """Returns the status and the body, decoded if it is JSON. The status is 0 if there was no response."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, headers or {}, method=method)
    try:
        with OPENER.open(request, timeout=10) as response:
            status, text = response.status, response.read()
    except urllib.error.HTTPError as error:
        status, text = error.code, error.read()
    except OSError as error:
        return 0, str(error)
    with contextlib.suppress(ValueError):
        return status, json.loads(text)
    return status, text.decode(errors="replace")


def try_api(method: str, path: str, body: Any = None) -> tuple[int, Any]:
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    return http(method, f"https://{HOST}:6443{path}", body, {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind})


def api(method: str, path: str, body: Any = None) -> Any:
    status, response = try_api(method, path, body)
    assert 200 <= status < 300, f"{method} {path}: {status} {response}"
    return response


def wait[T](description: str, condition: Callable[[], T | None], seconds: int = 180) -> T:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(0.3)
    return result


def shell(script: str, directory: Path | None = None) -> str:
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=directory, capture_output=True, text=True)
    assert done.returncode == 0, f"{script}\n{done.stderr}"
    return done.stdout


def serve(directory: Path, program: str, arguments: str) -> subprocess.Popen[bytes]:
    with open(directory / f"{Path(program).name}.log", "ab") as log:
        return subprocess.Popen([program, *arguments.split()], cwd=directory, stdout=log, stderr=log)


def start(directory: Path) -> None:
    """Starts the control plane, and points Helm at it. Its processes end with the PID namespace."""
    shell(f"ip link set lo up; ip link add name pods up type bridge; ip address add {HOST}/16 dev pods")
    shell("openssl ecparam -name prime256v1 -genkey -noout -out accounts.key", directory)
    (directory / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
    kubeconfig = {
        "clusters": [{"name": "test", "cluster": {"server": f"https://{HOST}:6443", "insecure-skip-tls-verify": True}}],
        "users": [{"name": "test", "user": {"token": TOKEN}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (directory / "kubeconfig").write_text(json.dumps(kubeconfig))
    os.environ.update(KUBECONFIG=str(directory / "kubeconfig"), KUBECACHEDIR=str(directory / "cache"), NO_PROXY="*")
    apiserver = Path(tool("KUBE_APISERVER"))
    arguments = f"""
        --etcd-servers=http://127.0.0.1:2379 --bind-address={HOST} --advertise-address={HOST} --cert-dir=certificates
        --token-auth-file=tokens.csv --authorization-mode=RBAC --service-cluster-ip-range=10.78.0.0/24
        --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
        --service-account-issuer=https://kubernetes.default.svc --disable-admission-plugins=TaintNodesByCondition
        --feature-gates=PodTopologyLabelsAdmission=true"""
    serve(directory, tool("ETCD"), "--data-dir etcd")
    serve(directory, str(apiserver), arguments)
    wait("the API server is ready", lambda: try_api("GET", "/readyz")[0] == 200)
    common = "--kubeconfig=kubeconfig --leader-elect=false --secure-port=0"
    controllers = f"{common} --controllers={CONTROLLERS} --root-ca-file=certificates/apiserver.crt"
    serve(directory, str(apiserver.with_name("kube-controller-manager")), controllers)
    serve(directory, str(apiserver.with_name("kube-scheduler")), common)
    for kind in ["ServiceMonitor", "PrometheusRule"]:
        define_resource("monitoring.coreos.com", kind)
    define_resource("cert-manager.io", "Certificate")


def define_resource(group: str, kind: str) -> None:
    """Registers an operator's resource type. The operator's schema is not available, so any fields are accepted."""
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
    definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
    api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
