"""The error pages: each example must produce the code of its page, and each remedy must remove it.

The blocks before "What to do" are the example, and those after it change the example into the remedy. A script that
starts with a comment such as `// math.js` is another file, `json` is the manifest, `diff` edits a file, `messages` are
sent to the last exported worker, and `output` is what `troupe run` prints for the remedy.
"""

import json
import re
import shlex
from dataclasses import dataclass, field, replace

from markdown import blocks_of
from page import Page, covers
from shell import Outcome
from testbed import ROOT

REMEDY = "**What to do.**"
TREES_ONLY = "Only [command trees](../guides/trees.md)"
MANIFEST_FILE = "troupe.project.json"
TEXTS = {file.stem: file.read_text() for file in sorted((ROOT / "docs/errors").glob("[EW]*.md"))}

# Run-time errors whose page shows no `output`, with the reason.
WITHOUT_OUTPUT = {
    "E0311": "a shard routes each message to an instance",
    "E0312": "a shard never delivers to an ended run",
    "E0313": "only a host can fail to start a run",
    "E0314": "a shard queues such messages",
    "E0315": "only a stored worker can be damaged",
    "E0319": "only a node computes labels",
    "E0352": "needs a restart with a second script",
    "E0360": "only a stored program causes it",
    "E0363": "only a stored program causes it",
    "E0370": "only a node stores tables",
    "E0371": "only a node stores tables",
    "E0380": "a node searches for deadlocks",
    "E0406": "needs hundreds of nested brackets",
    "E0407": "needs megabytes of source",
    "E0414": "only a node stores tables",
    "E0420": "needs hundreds of files",
    "E0421": "needs megabytes of files",
}

# Files that a page assumes. Each package is a stand-in, with only the trait for which the real one is reported.
FILES = {
    "E0123": {"../math.js": "export const round = Math.round;"},
    "E0128": {"example.js": 'import { workflow } from "troupe";\nexport const Shop = workflow(async () => 1);'},
    "W0036": {
        "node_modules/bson-objectid/index.js": """
            const machine = Math.random();
            module.exports = () => ({ toHexString: () => machine.toString(16) });"""
    },
    "W0037": {
        "node_modules/turndown/package.json": '{ "name": "turndown", "browser": "./browser.js" }',
        "node_modules/turndown/browser.js": "module.exports = class { turndown() { return document.title; } };",
        "node_modules/turndown/index.js": "module.exports = class { turndown(html) { return html; } };",
    },
    "W0040": {"node_modules/pg/index.js": 'exports.Pool = class { query() { return require("net").connect(); } };'},
    "W0043": {
        "node_modules/dayjs/index.js": """
            module.exports = () => { const now = new Date(); return { year: () => now.getFullYear() }; };"""
    },
}

INPUTS = {
    "W0022": {"path": "/", "folders": []},
    "W0038": {"amount": 1.5, "locale": "de"},
    "W0041": "Order #7",
    "W0043": {"born": 1990},
    "W0057": {"due": "2000-01-01T00:10:00Z"},
}

# Messages for the remedies that would otherwise only wait.
MESSAGES = {
    "E0201": '{"ok":true}',
    "E0205": '{"id":1}',
    "W0001": '{"type":"PAID","id":7}',
    "W0002": '{"amount":5}',
    "W0010": '{"last":true}',
    "W0013": '"entry"',
    "W0015": '{"type":"prepare","args":[3]}',
    "W0019": '["lamp","desk"]',
    "W0035": '{"cents":900}',
    "W0049": '{"type":"add","args":[7]}',
    "W0055": '{"type":"withdraw","args":[]}',
}


@dataclass
class Project:
    files: dict[str, str] = field(default_factory=dict)
    entry: str = "example.js"
    messages: str = ""
    output: str | None = None

    @property
    def script(self) -> str:
        return self.files[self.entry]

    def add(self, language: str, text: str) -> None:
        if language == "messages":
            self.messages = text
        elif language == "output":
            self.output = text
        elif language == "json":
            self.files[MANIFEST_FILE] = text
        elif language == "diff":
            self.patch(text)
        elif name := re.match(r"// (\S+\.js)\n", text):
            self.files[name[1]] = text
        else:
            assert language in ("js", "ts"), f"unexpected block: {language}"
            self.entry = f"example.{language}"
            self.files[self.entry] = text

    def patch(self, diff: str) -> None:
        for hunk in diff.split(" …\n"):
            old, new = sides_of(hunk)
            names = [name for name, text in self.files.items() if old in text]
            assert len(names) == 1, f"{len(names)} files of the example contain\n{old}"
            self.files[names[0]] = self.files[names[0]].replace(old, new)

    def save(self, page: Page) -> None:
        for name, text in self.files.items():
            path = page.directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)


def sides_of(diff: str) -> tuple[str, str]:
    lines = diff.splitlines()
    old, new = ("".join(f"{line[1:]}\n" for line in lines if not line.startswith(other)) for other in "+-")
    return old, new


def code_of(page: Page) -> str:
    return page.path.removeprefix("docs/errors/").removesuffix(".md")


def projects_of(page: Page) -> tuple[Project, Project]:
    """Returns the example and the remedy, from the blocks that the test has not taken yet."""
    code = code_of(page)
    remedy_line = page.text.count("\n", 0, page.text.index(REMEDY))
    hosts = {f"https://{name}.example.com": page.url for name in ("pay", "exchange")}
    blocks = [(it.line, it.language, page.take(it, hosts)) for it in page.blocks if it in page.unused]
    example = Project(dict(FILES.get(code, {})), messages=MESSAGES.get(code, ""))
    for line, language, text in blocks:
        if line <= remedy_line:
            example.add(language, text)
    assert example.output is None, "only the output of the remedy is compared"
    remedy = replace(example, files=dict(example.files))
    for line, language, text in blocks:
        if line > remedy_line:
            remedy.add(language, text)
    return example, remedy


def diagnostics(page: Page, project: Project) -> list[str]:
    """Returns the codes that `troupe check` reports."""
    project.save(page)
    outcome = page.terminal.execute(f"troupe check {project.entry} --output json")
    assert outcome.stdout, outcome.stderr
    return [diagnostic["code"] for diagnostic in json.loads(outcome.stdout)["diagnostics"]]


def run(page: Page, project: Project) -> Outcome:
    project.save(page)
    command = ["troupe", "run", project.entry]
    for worker in re.findall(r"^export const (\w+) = (?:act|actor|workflow)\(", project.script, re.MULTILINE)[-1:]:
        command += ["--worker", worker]
    if code_of(page) in INPUTS:
        command += ["--input", json.dumps(INPUTS[code_of(page)])]
    if project.messages:
        (page.directory / "messages.jsonl").write_text(project.messages)
        command += ["--messages", "messages.jsonl"]
    return page.terminal.execute(shlex.join(command))


def final_status(outcome: Outcome) -> str:
    assert outcome.stdout, outcome.stderr
    return str(json.loads(outcome.stdout.splitlines()[-1])["status"])


def check_kind_of_worker(page: Page, example: Project, remedy: Project) -> None:
    introduction = page.text.partition("**What happened.**")[0].partition("\n")[2].strip()
    is_about_trees = "[command trees](../guides/trees.md)" in introduction
    for script in (example.script, remedy.script):
        assert ("act(" in script) == is_about_trees, f'use a workflow, or start the page with "{TREES_ONLY} cause this"'


def check_example(page: Page, example: Project) -> None:
    code = code_of(page)
    if code.startswith("W"):
        found = diagnostics(page, example)
        assert code in found and all(it.startswith("W") for it in found), f"the example produces {found}"
        return
    outcome = run(page, example)
    assert code in outcome.stdout + outcome.stderr, f"the example produces\n{outcome.stdout}{outcome.stderr}"
    effect = page.text.partition("**Why.**")[0]
    if outcome.stdout and "workflow(" in example.script:
        for phrase, status in (("[suspended]", "suspended"), ("run fails", "failed")):
            if phrase in effect:
                assert final_status(outcome) == status, f"the page says {phrase!r}, but\n{outcome.stdout}"
                break


def check_remedy(page: Page, remedy: Project) -> None:
    found = diagnostics(page, remedy)
    assert not found, f"the remedy produces {found}"
    outcome = run(page, remedy)
    printed = outcome.stdout + outcome.stderr
    assert outcome.status == 0 and code_of(page) not in printed, f"the remedy produces\n{printed}"
    if remedy.output is None:
        assert '"error"' not in outcome.stdout and "dead letter" not in printed, f"the remedy produces\n{printed}"
    else:
        pattern = re.escape(remedy.output).replace(re.escape("…\n"), r"(?:.*\n)+")
        assert re.fullmatch(pattern, outcome.stdout), f"--- the page shows\n{remedy.output}--- actual\n{printed}"


def example_and_remedy(page: Page) -> None:
    example, remedy = projects_of(page)
    check_kind_of_worker(page, example, remedy)
    check_example(page, example)
    check_remedy(page, remedy)


@covers("docs/errors/E0123.md")
def import_outside_the_root(page: Page) -> None:
    example, _ = projects_of(page)
    check_example(page, example)
    assert '"result":1990' in page.run("cd .. && troupe run project/example.js")


@covers("docs/errors/E0127.md")
def act_without_a_tree(page: Page) -> None:
    example, remedy = projects_of(page)
    check_example(page, example)
    check_remedy(page, remedy)


def start_node(page: Page, example: Project) -> None:
    """The node watches a copy, so that only the test decides when the remedy is deployed."""
    page.write("first.js", example.script)
    page.run("troupe dev first.js")


@covers("docs/errors/E0319.md")
def invalid_labels(page: Page) -> None:
    example, remedy = projects_of(page)
    start_node(page, example)
    page.run("troupe call Order/1 add lamp")
    page.wait_for("troupe get Order/1", "E0319")
    page.wait_for("troupe problems", "E0319")
    assert not diagnostics(page, remedy)
    page.run("troupe deploy example.js && troupe call Order/2 add lamp")
    shown = page.run("troupe get Order/2")
    assert re.search(r"labels.*empty.*false", shown) and "E0319" not in shown, shown


def follow_each_other(page: Page, first: str, second: str) -> None:
    """Queues both calls while the actors are paused, so that each is running when the other's call arrives."""
    for user, other in ((first, second), (second, first)):
        page.run(f"troupe call User/{user} followedBy eve && troupe pause User/{user}")
        page.run(f"""troupe send User/{user} '{{"type":"follow","args":["{other}"]}}'""")
    page.run(f"troupe resume User/{first} && troupe resume User/{second}")


@covers("docs/errors/E0380.md")
def deadlock(page: Page) -> None:
    example, remedy = projects_of(page)
    start_node(page, example)
    follow_each_other(page, "ann", "bob")
    page.wait_for("troupe problems", "E0380")
    page.run("troupe unblock User/ann")
    page.wait_for("troupe get User/ann", '["eve","bob"]')
    assert not diagnostics(page, remedy)
    page.run("troupe deploy example.js")
    follow_each_other(page, "cleo", "dan")
    page.wait_for("troupe get User/cleo", '["eve","dan"]')
    page.wait_for("troupe get User/dan", '["eve","cleo"]')


@covers("docs/errors/E0430.md")
def too_many_sources(page: Page) -> None:
    """`troupe run` cannot lower a limit, and a function with 1,000 sources takes seconds."""
    example, remedy = projects_of(page)
    check_kind_of_worker(page, example, remedy)
    example.save(page)
    page.write("node.toml", "[limits]\nreactive_sources = 3\n")
    page.run("troupe node --config node.toml --data data --expect 1 --bus embedded")
    page.run("troupe deploy example.js && troupe start Audit --key example")
    page.wait_for("troupe get Audit/example", "E0343 … more than 3 sources")
    page.wait_for("troupe outbox 'Total/[]'", "E0430")
    page.run("troupe kill Audit/example")
    check_remedy(page, remedy)
    page.run("troupe deploy example.js && troupe start Audit --key remedy")
    assert page.run("troupe result Audit/remedy --wait").strip() == "0"


@covers("docs/errors/README.md")
def index(page: Page) -> None:
    for code, text in TEXTS.items():
        if code.startswith(("E03", "E04")):
            assert ("```output" in text) != (code in WITHOUT_OUTPUT), f"{code} needs either an output or a reason"
    for code in {*FILES, *INPUTS, *MESSAGES}:
        assert blocks_of(TEXTS[code]), f"{code} has no example"
    page.write("example.js", blocks_of(TEXTS["E0301"])[1].text)
    assert "Hello, guest" in page.run_block("troupe run example.js")


for other in TEXTS.keys() - {"E0123", "E0127", "E0319", "E0380", "E0430"}:
    covers(f"docs/errors/{other}.md")(example_and_remedy)
