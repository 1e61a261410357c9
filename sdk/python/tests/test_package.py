import shutil
import subprocess
import sys

import pytest
from support import HERE


@pytest.mark.long
def test_a_vendored_copy_installs_with_its_types_and_plugin(tmp_path, monkeypatch):
    vendored, site = tmp_path / "vendored", tmp_path / "site"
    shutil.copytree(HERE.parent / "src", vendored / "src")
    for name in ("pyproject.toml", "README.md"):
        shutil.copy(HERE.parent / name, vendored)
    options = ["--no-index", "--no-deps", "--no-build-isolation", "--target", site]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, vendored], check=True)
    assert (site / "troupe/py.typed").exists()

    monkeypatch.setenv("PYTHONPATH", str(site))
    monkeypatch.delenv("PYTEST_PLUGINS", raising=False)
    (tmp_path / "test_it.py").write_text("def test_it(troupe_env): assert list(troupe_env.client.list()) == []")
    subprocess.run([sys.executable, "-m", "pytest", "test_it.py"], cwd=tmp_path, check=True)
