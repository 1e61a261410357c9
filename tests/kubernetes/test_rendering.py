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
    ({**SECURED, "image": {"repository": "troupe", "tag": 20270115120000123}}, "put it in quotes"),
    ({**SECURED, "replicaCount": 5}, "replicaCount"),
    ({**SECURED, "replicas": 0}, "/replicas"),
    ({**SECURED, "replicas": 2}, "replicas is 2"),
    ({**SECURED, "cluster": "my shop"}, "/cluster"),
    ({**SECURED, "fullnameOverride": "1st"}, "set fullnameOverride"),
    ({**SECURED, "plainHttp": False}, "tokens would cross the network unencrypted"),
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
    ({**SECURED, "backup": {"to": "s3://backups"}, "s3": {"existingSecret": "s3"}}, "set backup.recipients"),
    ({**SECURED, "backup": {"recipients": ["age1abc"]}}, "set backup.to"),
    ({**SECURED, "backup": {"recipients": ["AGE-SECRET-KEY-1ABC"]}}, "/backup/recipients/0"),
    ({**SECURED, "persistence": {"size": "32"}}, "/persistence/size"),
    ({**SECURED, "settings": {"shards": 0}}, "/settings/shards"),
    ({**SECURED, "settings": {"bus": "nats://a"}}, "see the value nats.url"),
    ({**SECURED, "settings": {"backup_to": "s3://a"}}, "see the value backup.to"),
    ({**SECURED, "settings": {"hold_upgrade": True}}, "see the value holdUpgrade"),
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


def emptied(values, schema, depth):
    """Returns the values with an empty entry for each one at this depth of the schema that they lack."""
    if depth == 0:
        return {**dict.fromkeys(schema), **values}
    sections = {name: one["properties"] for name, one in schema.items() if "properties" in one}
    return {**values, **{name: emptied(values.get(name, {}), one, depth - 1) for name, one in sections.items()}}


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
        for (values, expected), done in zip(WRONG_VALUES, results, strict=True):
            with self.subTest(values):
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(expected, done.stderr)

    def test_an_empty_value_has_its_default_or_is_turned_off(self):
        schema = json.loads((CHART / "values.schema.json").read_text())["properties"]
        # A subchart's condition and the globals are not values of this chart.
        del schema["enabled"], schema["global"]
        optional = {"resources": {}, "podSecurityContext": {}, "securityContext": {}, "minReadySeconds": 5}
        optional |= {"shutdownDelaySeconds": 5, "direct": "auto"}
        expected = render(SECURED)
        self.assertEqual(render(emptied({**SECURED, **optional}, schema, 0)), expected)
        for variant in ("secured", "everything"):
            for depth in range(3):
                rendered = render(emptied(VARIANTS[variant], schema, depth))
                self.assertNotRegex(rendered, r"<nil>|<no value>|%!|: null\n", (variant, depth))
        bare = render({**SECURED, **dict.fromkeys(optional)})
        for text in ("runAsUser", "readOnlyRootFilesystem", "memory: 2Gi", "preStop"):
            self.assertIn(text, expected)
            self.assertNotIn(text, bare)

    def test_numbers_and_strings_of_digits_keep_their_form(self):
        image = {"repository": "troupe", "tag": 20270115}
        values = {**SECURED, "image": image, "serviceAccount": {"name": "7"}, "terminationGracePeriodSeconds": 10**8}
        rendered = render(values)
        for line in ['image: "troupe:20270115"', 'serviceAccountName: "7"', "GracePeriodSeconds: 100000000"]:
            self.assertIn(line, rendered)

    def test_an_upgrade_is_held_by_a_variable_that_the_previous_release_ignores(self):
        held = variables(SECURED)
        self.assertEqual(held["TROUPE_HOLD_UPGRADE"], "true")
        self.assertNotIn("hold", held["SETTINGS"])
        self.assertNotIn("TROUPE_HOLD_UPGRADE", variables({**SECURED, "holdUpgrade": False}))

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
