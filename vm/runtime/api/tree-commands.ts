// The functions that build commands. This file runs before `calls.ts`, which replaces `runtime.api.call`.

const api = runtime.api as unknown as Record<string, (...all: unknown[]) => unknown>;

export const commands = Object.fromEntries(Object.getOwnPropertyNames(api).map(name => [name, api[name]]));
