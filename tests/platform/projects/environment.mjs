// Projects that test `process.env` and its diagnostics.

const reading = expression => ({ "main.ts": `export const work = () => ${expression};` });

export const environment = {
  "variables from the project, a file and flags": {
    files: {
      "troupe.project.json": '{ "edition": 2, "variables": { "A": "project", "B": "project", "C": "project" } }',
      "test.env": `# A comment\nB=file\nC=file\n\nexport D="two words" # another\nE='#1'\nF="a\\nb"\r\nEMPTY=\n`,
      "node_modules/sdk/package.json": '{ "name": "sdk" }',
      "node_modules/sdk/index.js": "exports.read = name => globalThis.process?.env?.[name];",
      "main.ts": `
        import { read } from "sdk";
        const { A, B, C, D, E, F, EMPTY } = process.env;
        export const work = () => [A, B, C, D, E, F, EMPTY, read("C"), process.env.PATH ?? "none"];`,
    },
    args: ["--env-file", "test.env", "--env", "C=flag=1"],
    expected: ["project", "file", "flag=1", "two words", "#1", "a\nb", "", "flag=1", "none"],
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
    diagnostics: [/\[W0034\].*API key/],
  },
};
