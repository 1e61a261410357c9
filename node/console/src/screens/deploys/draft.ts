// The files of a deploy that is being prepared, and how picked files become part of it.
import type { Schemas } from "../../api/client";
import { localError } from "../../api/errors";
import { formatBytes } from "../../lib/format";

export type SourceFile = Schemas["SourceFile"];

export interface Draft {
  files: SourceFile[];
  /** The names of the files that become programs. Without any, those that the manifest lists do. */
  entries: string[];
  /** The environment of the manifest, or an empty string. */
  environment: string;
  /** Lines of the form `NAME=VALUE`. */
  variables: string;
}

const MANIFEST = "troupe.project.json";

export const hasManifest = ({ files }: Pick<Draft, "files">): boolean => files.some(({ name }) => name === MANIFEST);

export const EXTENSIONS = [".js", ".mjs", ".cjs", ".ts", ".mts", ".cts", ".json"];
/** The node's limit for the body of a deploy request. */
const MAX_BYTES = 32 * 1024 * 1024;
const IGNORED = /\.(d\.[cm]?ts|test\.[cm]?[jt]s|story\.json)$|(^|\/)(\.|package-lock\.json$|tsconfig\.json$)/;

export const isPackageFile = (name: string): boolean => /(^|\/)node_modules\//.test(name);

/** Returns the directories of the packages that a project depends on, directly or not. */
async function usedPackages(files: Map<string, File>): Promise<string[]> {
  const directories = new Set([""]);
  for (const directory of directories) {
    const manifest = await files.get(`${directory}package.json`)?.text();
    const { dependencies, peerDependencies } = JSON.parse(manifest ?? "{}") as Record<string, object | undefined>;
    for (const name of Object.keys({ ...dependencies, ...peerDependencies })) {
      const candidates = [`${directory}node_modules/${name}/`, `node_modules/${name}/`];
      directories.add(candidates.find((candidate) => files.has(`${candidate}package.json`)) ?? "");
    }
  }
  return [...directories].slice(1);
}

/** Reads the scripts among picked files. The paths in a picked folder are relative to that folder. */
export async function readFiles(picked: File[]): Promise<SourceFile[]> {
  const all = new Map(picked.map((file) => [file.webkitRelativePath.replace(/^[^/]*\//, "") || file.name, file]));
  const packages = await usedPackages(all);
  const wanted = [...all].filter(
    ([name]) =>
      EXTENSIONS.some((extension) => name.endsWith(extension)) &&
      !IGNORED.test(name) &&
      (!isPackageFile(name) || packages.some((directory) => name.startsWith(directory))),
  );
  if (wanted.length === 0) {
    throw localError(
      400,
      "No scripts found",
      "Choose JavaScript or TypeScript files. Tests and type declarations are ignored.",
    );
  }
  const bytes = wanted.reduce((sum, [, file]) => sum + file.size, 0);
  if (bytes > MAX_BYTES) {
    const detail = `The files have ${formatBytes(bytes)}, and a deploy can have ${formatBytes(MAX_BYTES)}.`;
    throw localError(413, "Too many files", detail, "`troupe deploy` uploads only the files that a script imports.");
  }
  return Promise.all(wanted.map(async ([name, file]) => ({ name, source: await file.text() })));
}

const stem = (path: string): string => path.replace(/(\/index)?(\.\w+)?$/, "").replace(/^.*\//, "");

/** Guesses the entry files: those that define or re-export workers, and that no other file imports. */
function guessEntries(files: SourceFile[]): string[] {
  const scripts = files.filter(({ name }) => !isPackageFile(name) && !name.endsWith(".json"));
  const imports = scripts.flatMap(({ source }) => [
    ...source.matchAll(/^(?:import|export)\s+(?!type\b)[^"';()=]*["'](\.[^"']*)["']/gm),
  ]);
  const imported = new Set(imports.map(([, path = ""]) => stem(path)));
  const isEntry = ({ name, source }: SourceFile): boolean =>
    !imported.has(stem(name)) && /\b(act|actor|reactive|workflow)\s*[(<]|^export\s+[*{]/m.test(source);
  return (scripts.length === 1 ? scripts : scripts.filter(isEntry)).map(({ name }) => name);
}

/** Adds files. One that has the name of an existing file replaces it, and keeps its role. */
export function withFiles(draft: Draft, added: SourceFile[]): Draft {
  const known = new Set(draft.files.map(({ name }) => name));
  const byName = new Map([...draft.files, ...added].map((file) => [file.name, file]));
  const files = [...byName.values()].toSorted((one, other) => one.name.localeCompare(other.name));
  // The node reads the entries of a project from its manifest.
  const listsEntries = files.some(({ name, source }) => name === MANIFEST && source.includes('"entries"'));
  const guessed = listsEntries ? [] : guessEntries(files).filter((name) => !known.has(name));
  return { ...draft, files, entries: [...draft.entries, ...guessed] };
}

/** Returns the lines for the variables of a deployed version. A line cannot hold a line break, so such a value is JSON. */
export function variableLines(variables: Record<string, string>): string {
  const line = (value: string): string => (/^"|[\r\n]/.test(value) ? JSON.stringify(value) : value);
  return Object.entries(variables)
    .map(([name, value]) => `${name}=${line(value)}`)
    .join("\n");
}

function parseVariable(line: string): [name: string, value: string] {
  const [, name, value] = /^(\w+)=(.*)$/.exec(line) ?? [];
  const invalid = (): Error =>
    localError(400, "Invalid variable", "Write each as NAME=VALUE. A value in double quotes is a JSON string.");
  if (name === undefined || value === undefined) throw invalid();
  try {
    return [name, value.startsWith('"') ? (JSON.parse(value) as string) : value];
  } catch {
    throw invalid();
  }
}

/** Returns the arguments of `troupe deploy` that select the same scripts and environment. */
export function deployArguments({ entries, environment }: Draft): string[] {
  return environment ? [...entries, "--environment", environment] : entries;
}

export function toRequest({ files, entries, environment, variables }: Draft): Schemas["DeployRequest"] {
  return {
    files: files.filter(({ name }) => entries.includes(name)),
    modules: files.filter(({ name }) => !entries.includes(name)),
    whole_project: entries.length === 0,
    environment: environment || undefined,
    variables: Object.fromEntries(variables.split("\n").filter(Boolean).map(parseVariable)),
  };
}
