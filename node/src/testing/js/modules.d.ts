// The types of what the type-checked modules in this directory import from the others.

declare module "troupe:names" {
  export function strict(made: Function, what: string, more?: string[]): void;
}

declare module "troupe:sources" {
  export function addressText(address: unknown): string;
}

declare module "troupe:worker" {
  export const WorkerUnderTest: new (select: () => number, services: Map<string, unknown>, offered: Set<string>) => Troupe.Testing.WorkerUnderTest;
  export function json(value: unknown, what: string): string;
  export function startTime(options: object, known: string[], what: string): number | undefined;
  /** The functions of `project.rs`. */
  export const native: {
    deploy(without: string[], seed: number, now: number | undefined): number;
    select(id: number, name: string | undefined, key: string): void;
    startSelected(id: number, input: string | undefined): void;
    webhook(id: number, name: string, body: string, headers: object): string;
  };
}
