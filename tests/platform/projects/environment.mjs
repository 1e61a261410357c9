// Projects that test `process.env` and its diagnostics.

const reading = expression => ({ "main.ts": `export const work = () => ${expression};` });
const declaring = TOKEN => ({ "troupe.project.json": JSON.stringify({ variables: { TOKEN } }) });
const SECRET = { secret: "token" };

export const environment = {
  "variables from the project, a file and flags": {
    files: {
      "troupe.project.json": JSON.stringify({
        variables: Object.fromEntries(["A", "B", "C", "D", "E", "F", "EMPTY"].map(name => [name, "project"])),
      }),
      "test.env": `# A comment\nB=file\nC=file\n\nexport D="two words" # another\nE='#1'\nF="a\\nb"\r\nEMPTY=\nUNDECLARED=file\n`,
      "node_modules/sdk/package.json": '{ "name": "sdk" }',
      "node_modules/sdk/index.js": "exports.read = name => globalThis.process?.env?.[name];",
      "main.ts": `
        import { read } from "sdk";
        const { A, B, C, D, E, F, EMPTY } = process.env;
        export const work = () => [A, B, C, D, E, F, EMPTY, read("C"), process.env.PATH ?? "none", read("UNDECLARED") ?? "none"];`,
    },
    args: ["--env-file", "test.env", "--env", "C=flag=1"],
    expected: ["project", "file", "flag=1", "two words", "#1", "a\nb", "", "flag=1", "none", "none"],
  },
  "a needed variable is missing": {
    files: reading("`${process.env.HOST}/orders`"),
    fails: true,
    diagnostics: [/error\[E0129\].*`HOST`/, /main\.ts:1:/],
  },
  "a flag defines a needed variable": {
    files: reading("process.env.HOST!.length"),
    args: ["--env", "HOST=abc"],
    expected: 3,
  },
  "a passed variable is missing": {
    files: reading("({ key: process.env.KEY })"),
    command: "check",
    diagnostics: [/\[W0033\].*`KEY`/],
  },
  "a tested variable may be missing": {
    files: reading("[process.env.A ?? 'a', process.env.B === '1', process.env.C?.length, !process.env.D]"),
    command: "check",
    diagnostics: [/^(?![^]*[EW]0\d{3})/],
  },
  "a key in the source": {
    files: reading(`["sk-${"a1".repeat(12)}", "sk-short"]`),
    command: "check",
    fails: true,
    diagnostics: [/error\[W0034\].*API key/],
  },
  "a key in a header": {
    files: reading(`({ authorization: \`Bearer sk-${"a1".repeat(12)}\` })`),
    command: "check",
    fails: true,
    diagnostics: [/error\[W0034\].*API key/],
  },
  "a secret is compared": {
    files: { ...declaring(SECRET), ...reading("Math.random().toString() === process.env.TOKEN") },
    command: "check",
    fails: true,
    diagnostics: [/error\[E0130\].*`TOKEN`.*compared/, /matchesSecret/],
  },
  "a secret is parsed after it has passed through a variable": {
    files: {
      ...declaring(SECRET),
      "main.ts": "const { TOKEN } = process.env; export const work = () => JSON.parse(TOKEN!.trim());",
    },
    command: "check",
    fails: true,
    diagnostics: [/error\[E0130\].*`TOKEN`.*parsed/, /readableSecret/],
  },
  "a secret is sent, and tested for presence": {
    files: {
      ...declaring(SECRET),
      ...reading("process.env.TOKEN === undefined ? {} : { authorization: `Bearer ${process.env.TOKEN}` }"),
    },
    command: "check",
    diagnostics: [/^(?![^]*(E0130|W0052))/],
  },
  "a readable secret is parsed": {
    files: { ...declaring({ readableSecret: true }), ...reading("new URL(process.env.TOKEN!).hostname") },
    args: ["--env", "TOKEN=postgres://app:password@db/shop"],
    expected: "db",
  },
};
