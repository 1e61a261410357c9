// Deploys a reviewed draft, and describes its side effects.
import { notifications } from "@mantine/notifications";
import { api, type Schemas } from "../../api/client";
import { notifySuccess } from "../../api/useAction";
import { plural } from "../../lib/format";
import { type Draft, isPackageFile, type SourceFile, toRequest } from "./draft";
import { findFile, type Overrides, totals } from "./plan";

type Program = Schemas["ProgramView"];

/** Returns a program's own files, entry first, under the names that they have within the program. */
export function programFiles({ files }: Draft, { file, modules = [] }: Program): SourceFile[] {
  // The names within a program omit the directory that its files share, which is the entry's or one above it.
  const parts = file.split("/");
  const roots = parts.map((_, index) =>
    parts
      .slice(0, parts.length - 1 - index)
      .map((part) => `${part}/`)
      .join(""),
  );
  const own = modules.filter((name) => !isPackageFile(name) && !/^(npm|troupe):/.test(name));
  const root = roots.find((prefix) => own.every((name) => files.some((other) => other.name === prefix + name))) ?? "";
  return [file.slice(root.length), ...own].flatMap((name) => {
    const found = findFile(files, root + name);
    return found ? { name, source: found.source } : [];
  });
}

/** Returns the effects of a deploy on other workers that the user may not intend. */
export function sideEffects(programs: Program[], deployed: Schemas["DeployedWorkerView"][]): string[] {
  const defined = new Map(programs.flatMap(({ file, workers }) => workers.map(({ name }) => [name, `/${file}`])));
  return deployed.flatMap(({ name, file }) => {
    const replacement = defined.get(name);
    if (replacement === undefined) {
      const isDropped = programs.some((program) => `/${program.file}`.endsWith(`/${file}`));
      return isDropped ? `${file} no longer defines ${name}, which stays deployed until you undeploy it.` : [];
    }
    const isSameFile = replacement.endsWith(`/${file}`) || `/${file}`.endsWith(replacement);
    return isSameFile ? [] : `${name} from ${file} will be replaced by ${name} from ${replacement.slice(1)}.`;
  });
}

/** Says which instances a deploy or rollback has left on their earlier code. */
export function leftBehind({ migrated = [], stranded = [] }: Schemas["DeployResponse"]): string[] {
  const { blocked } = totals(migrated);
  return [
    ...(blocked > 0 ? [`${plural(blocked, "instance")} could not move.`] : []),
    ...stranded.map(({ name, instances, why }) => `${plural(instances, "instance")} of ${name} cannot go back: ${why}`),
  ];
}

/** Shows warnings until the user closes them. */
export function notifyWarnings(warnings: string[]): void {
  if (warnings.length > 0) notifications.show({ color: "yellow", message: warnings.join(" "), autoClose: false });
}

/** Deploys a draft, and reports what only a real deploy finds. With `overrides`, the same request migrates the runs. */
export async function deploy(draft: Draft, overrides?: Overrides): Promise<Program[]> {
  const response = await api.POST("/v1/programs", { body: { ...toRequest(draft), migrate: overrides } });
  const { programs, replaced = [], obsolete = [], unserved, services = [] } = response;
  notifySuccess(`Deployed ${programs.map(({ file }) => file).join(", ")}`);
  const absent = unserved.filter(
    (name) => !services.some((service) => service.name === name && service.served == null),
  );
  notifyWarnings([
    ...leftBehind(response),
    ...replaced.flatMap(({ name, lost }) => lost.map((option) => `${name} no longer has the option “${option}”.`)),
    ...obsolete.map(({ name }) => `${name} is no longer defined, but stays deployed until you undeploy it.`),
    ...absent.map((name) => `No worker or service answers ${name} yet.`),
  ]);
  return programs;
}

/** Starts a migration for each worker of the programs, and returns their ids. */
export async function migrate(programs: Program[], overrides: Overrides): Promise<string[]> {
  const requests = programs.flatMap(({ hash, workers }) =>
    workers.filter(({ reactive }) => !reactive).map(({ name }) => ({ worker: name, program: hash, ...overrides })),
  );
  const jobs = await Promise.all(requests.map((body) => api.POST("/v1/migrations", { body })));
  return jobs.map(({ id }) => id);
}
