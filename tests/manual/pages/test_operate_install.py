"""The pages on installation and Kubernetes, whose commands mostly need more than a test can provide."""

import re

from operate_nodes import add_to_path, run_script
from page import Page, covers
from testbed import ROOT, tool


def check_version(page: Page) -> None:
    """The names of packages and images must have the version that this checkout builds."""
    version = re.findall(r'(?m)^version = "(.+)"', (ROOT / "Cargo.toml").read_text())[0]
    assert set(re.findall(r"(?<![\d.])0\.\d+\.\d+", page.text)) == {version}


@covers("docs/operate/install.md")
def install(page: Page) -> None:
    check_version(page)
    page.cannot_run("cargo install", "needs a build of Troupe")
    page.cannot_run("rustup target add", "needs a build of Troupe; `./test packages` runs deploy/package")
    page.cannot_run("systemctl enable", "needs root and systemd")
    page.cannot_run("docker build", "needs Docker; `./test compose` and `./test image` build the image")
    create_secrets = page.find("systemctl enable").text.splitlines()[0]
    page.run(create_secrets.removeprefix("sudo ").replace("/etc/troupe/", ""))
    page.run("test -s ann.token -a -s secrets/access.toml")


@covers("docs/operate/kubernetes.md")
def kubernetes(page: Page) -> None:
    check_version(page)
    page.cannot_run("docker push", "needs Docker and a registry")
    for excerpt in ("create namespace", "port-forward", "kubectl replace"):
        page.cannot_run(excerpt, "needs Kubernetes")
    for excerpt in ("helm upgrade", "helm rollback", "delete pvc"):
        page.cannot_run(excerpt, "needs Kubernetes; `./test deploy-long` runs the chart on a control plane")
    run_script(page, page.find("create namespace").text.partition("kubectl")[0])

    add_to_path(page, tool("tool.sh", "helm"))
    page.run(f"ln -s {ROOT / 'deploy'} deploy; IMAGE=registry.example.com/troupe")
    values, _, arguments = page.find("helm upgrade").text.partition("helm upgrade --install")
    run_script(page, values)

    def render(more_values: str) -> str:
        page.write("more.yaml", more_values)
        return page.run(f"helm template {arguments.strip()} --namespace troupe --values more.yaml")

    assert "registry.example.com/troupe:" in render("{}")
    certificate = render("tls: { enabled: true, issuerRef: { name: internal } }")
    for name in page.take("troupe-nats-routes").split():
        assert re.search(rf"- .?{re.escape(name)}.?\n", certificate), name

    backup = page.take("recipients:", {"age1…": "age1example"})
    scheduled = render(backup)
    assert all(text in scheduled for text in ("s3://backups/shop", "age1example", "troupe-s3", "eu-west-1"))
    restoring = render(backup + page.take("restore:"))
    assert "troupe-backup-key" in restoring and "troupe-backup-key" not in scheduled
    assert "name: RESTORE_RESUMED" not in restoring
