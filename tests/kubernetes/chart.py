"""Runs Helm on the chart, and lists the variants of its values that the tests cover."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

REPOSITORY = Path(__file__).resolve().parents[2]
CHART = REPOSITORY / "deploy/helm/troupe"

IMAGE = {"image": {"repository": "troupe"}}
SECURED = {**IMAGE, "secrets": {"existingSecret": "troupe-secrets"}, "plainHttp": True}
MONITORING = {
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "prometheusRule": {"enabled": True},
    "dashboard": {"enabled": True},
}
VARIANTS: dict[str, dict[str, Any]] = {
    "secured": SECURED,
    "open": {**IMAGE, "open": True, "replicas": 1, "nats": {"replicas": 1}, "zone": {"source": "none"}},
    "public-certificate": {
        **SECURED,
        "tls": {"enabled": True, "existingSecret": "public", "privateCA": False, "serverName": "troupe.example.com"},
        "nats": {"url": "tls://nats.example.com:4222"},
        "service": {"type": "LoadBalancer", "port": 443},
        "zone": {"source": "pod"},
        "monitoring": MONITORING,
    },
    "everything": {
        **SECURED,
        "image": {"repository": "example.com:5000/troupe", "digest": "sha256:" + "0" * 64},
        "replicas": 5,
        "settings": {"history_mib": 1000000, "http_allow": ["*.example.com"], "limits": {"turn_sends": 20000}},
        "tls": {"enabled": True, "issuerRef": {"kind": "ClusterIssuer", "name": "internal"}},
        "ingress": {"enabled": True, "host": "troupe.example.com", "className": "main", "tlsSecret": "public"},
        "monitoring": MONITORING,
        "backup": {"to": "s3://backups/shop", "schedule": "0 * * * *", "recipients": ["none"]},
        "restore": {"from": "s3://backups/old", "identity": {"name": "backup-key"}},
        "s3": {"existingSecret": "s3", "region": "eu-west-1"},
        "spread": {"hosts": "preferred", "zones": "required"},
        "persistence": {"storageClass": "fast"},
        "imagePullSecrets": [{"name": "pull"}],
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "podLabels": {"team": "shop"},
        "extraEnv": [{"name": "TROUPE_LOG", "value": "warn"}],
        "extraEnvFrom": [{"secretRef": {"name": "more"}}],
        "extraVolumes": [{"name": "more", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "more", "mountPath": "/more"}],
    },
}


def tool(name: str) -> str:
    """Returns the path of a tool that run.py provided."""
    return os.environ[f"TOOL_{name}"]


def helm(*arguments: str, values: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    """Runs a Helm command that takes the chart as its last argument."""
    command = [tool("HELM"), *arguments, str(CHART), "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)
