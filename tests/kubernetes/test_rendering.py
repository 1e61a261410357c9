"""Checks that need no cluster: Helm's linter, the rendered variants, and the messages for wrong values."""

import json
import re
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from chart import CHART, IMAGE, REPOSITORY, SECURED, VARIANTS, helm, tool

TLS = {"enabled": True, "existingSecret": "tls"}
# Each entry has the values, and a text that the error must contain.
WRONG_VALUES = [
    ({}, "image.repository is required"),
    (IMAGE, "secrets.existingSecret is required"),
    ({**SECURED, "image": {"repository": "troupe:1.0"}}, "/image/repository"),
    ({**SECURED, "replicaCount": 5}, "replicaCount"),
    ({**SECURED, "replicas": 0}, "/replicas"),
    ({**SECURED, "replicas": 2}, "replicas is 2"),
    ({**SECURED, "cluster": "my shop"}, "/cluster"),
    ({**SECURED, "fullnameOverride": "1st"}, "set fullnameOverride"),
    ({**SECURED, "open": True}, "open and secrets.existingSecret are both set"),
    ({**IMAGE, "open": True, "tls": TLS}, "tls.enabled requires a secrets directory"),
    ({**IMAGE, "open": True, "service": {"type": "LoadBalancer"}}, "would give everyone full access"),
    ({**SECURED, "tls": {"enabled": True}}, "exactly one of tls.existingSecret and tls.issuerRef"),
    ({**SECURED, "tls": {"existingSecret": "tls"}}, "set tls.enabled=true"),
    ({**SECURED, "tls": {**TLS, "privateCA": False}}, "requires tls.serverName"),
    ({**SECURED, "tls": {**TLS, "privateCA": False, "serverName": "a"}, "direct": True}, "direct=true requires"),
    ({**SECURED, "ingress": {"enabled": True}}, "requires ingress.host"),
    ({**SECURED, "nats": {"url": "nats:4222"}}, "/nats/url"),
    ({**SECURED, "backup": {"to": "backups/shop"}}, "/backup/to"),
    ({**SECURED, "backup": {"to": "s3://backups"}}, "set s3.existingSecret"),
    ({**SECURED, "restore": {"from": "s3://backups"}}, "set s3.existingSecret"),
    ({**SECURED, "backup": {"recipients": ["age1abc"]}}, "set backup.to"),
    ({**SECURED, "backup": {"recipients": ["AGE-SECRET-KEY-1ABC"]}}, "/backup/recipients/0"),
    ({**SECURED, "persistence": {"size": "32"}}, "/persistence/size"),
    ({**SECURED, "settings": {"shards": 0}}, "/settings/shards"),
    ({**SECURED, "settings": {"bus": "nats://a"}}, "see the value nats.url"),
    ({**SECURED, "settings": {"backup_to": "s3://a"}}, "see the value backup.to"),
    ({**SECURED, "shutdownDelaySeconds": 60}, "terminationGracePeriodSeconds must exceed"),
]


def render(values, *options):
    done = helm("template", "troupe", *options, values=values)
    assert done.returncode == 0, done.stderr
    return done.stdout


def template(values, name):
    return render(values, "--show-only", f"templates/{name}.yaml")


def variables(values):
    """Returns the literal environment variables of a node's pod."""
    pairs = re.findall(r'- name: (\w+)\n +value: (.*)', template(values, "statefulset"))
    return {name: json.loads(value) if value.startswith('"') else value for name, value in pairs}


class Rendering(unittest.TestCase):
    def test_every_variant_passes_the_linter(self):
        for name, values in VARIANTS.items():
            done = helm("lint", "--strict", values=values)
            self.assertEqual(done.returncode, 0, f"{name}: {done.stdout}{done.stderr}")

    def test_rendering_is_repeatable_and_creates_no_secret(self):
        first = render(VARIANTS["everything"])
        self.assertEqual(first, render(VARIANTS["everything"]))
        self.assertNotIn("kind: Secret", first)

    def test_a_wrong_value_is_named(self):
        with ThreadPoolExecutor(2) as pool:
            results = pool.map(lambda case: helm("template", "troupe", values=case[0]), WRONG_VALUES)
        for (values, expected), done in zip(WRONG_VALUES, results):
            with self.subTest(values):
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(expected, done.stderr)

    def test_direct_connections_are_unencrypted_only_on_request(self):
        for values, expected in [
            ({}, set()),
            ({"tls": TLS}, {"TROUPE_DIRECT"}),
            ({"tls": TLS, "direct": False}, set()),
            ({"direct": True}, {"TROUPE_DIRECT", "TROUPE_OPEN"}),
        ]:
            names = variables({**SECURED, **values}).keys()
            self.assertEqual(names & {"TROUPE_DIRECT", "TROUPE_OPEN"}, expected, values)
            self.assertIn("TROUPE_SECRETS", names)

    def test_troupe_accepts_the_rendered_settings(self):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(variables(VARIANTS["everything"])["SETTINGS"])
            file.flush()
            command = [tool("TROUPE"), "node", "--config", file.name, "--print-config"]
            done = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        for line in [
            "history_mib = 1000000",
            "turn_sends = 20000",
            'public_url = "https://troupe.example.com"',
            'backup_schedule = "0 * * * *"',
        ]:
            self.assertIn(line, done.stdout)

    def test_the_rules_and_the_dashboard_are_those_in_deploy_monitoring(self):
        rendered = template(VARIANTS["everything"], "monitoring")
        source = REPOSITORY / "deploy/monitoring"
        for line in (source / "alerts.yaml").read_text().splitlines():
            self.assertIn(line, rendered)
        dashboard = json.loads(re.search(r'troupe.json: (".*")', rendered)[1])
        self.assertEqual(json.loads(dashboard), json.loads((source / "dashboard.json").read_text()))

    def test_the_default_image_tag_is_the_version_of_troupe(self):
        version = subprocess.run([tool("TROUPE"), "--version"], capture_output=True, text=True).stdout.split()[1]
        self.assertIn(f"appVersion: {version}\n", (CHART / "Chart.yaml").read_text())
