// The console's URLs. Every screen lives below `/console/ns/NAMESPACE`.

export const BASE = "/console";
/** The page to which an identity provider returns the browser. */
export const CALLBACK = `${BASE}/callback`;

/** Search parameters to put in a URL. Empty values are left out. */
export type Search = Record<string, string | number | boolean | null | undefined>;

/** Returns the namespace in the URL. Switching namespaces reloads the page, so no cache outlives its namespace. */
export function currentNamespace(): string {
  const encoded = /^\/console\/ns\/([^/]+)/.exec(location.pathname)?.[1] ?? "default";
  try {
    return decodeURIComponent(encoded);
  } catch {
    return encoded;
  }
}

/** Returns the URL below which the screens of a namespace live. */
export function namespaceRoot(namespace: string = currentNamespace()): string {
  return `${BASE}/ns/${encodeURIComponent(namespace)}`;
}

/** Formats search parameters as plain strings, with the leading `?` if there are any. */
export function formatSearch(search: Search): string {
  const entries = Object.entries(search).filter(([, value]) => value != null && value !== "");
  const text = new URLSearchParams(entries.map(([name, value]) => [name, String(value)])).toString();
  return text && `?${text}`;
}

/** Browsers resolve the segments `.` and `..` even when they are percent-encoded, so those get a `~` in front. */
function encodeSegment(value: string | number): string {
  return encodeURIComponent(String(value).replace(/^~*\.\.?$/, "~$&"));
}

/** Removes the `~` that protects a dot segment from a decoded path parameter. */
export function unescapeSegment(value: string): string {
  return value.replace(/^~(~*\.\.?)$/, "$1");
}

function href(segments: (string | number)[], search: Search = {}): string {
  return [namespaceRoot(), ...segments.map(encodeSegment)].join("/") + formatSearch(search);
}

export const paths = {
  overview: (search?: Search): string => href([], search),
  instances: (search?: Search): string => href(["instances"], search),
  instance: (name: string, key: string, search?: Search): string => href(["instances", name, key], search),
  fork: (name: string, key: string, search?: Search): string => href(["instances", name, key, "fork"], search),
  story: (id: string, search?: Search): string => href(["stories", id], search),
  send: (search?: Search): string => href(["send"], search),
  batches: (search?: Search): string => href(["batches"], search),
  batch: (id: string | number, search?: Search): string => href(["batches", id], search),
  schedules: (search?: Search): string => href(["schedules"], search),
  deploys: (search?: Search): string => href(["deploys"], search),
  newDeploy: (search?: Search): string => href(["deploys", "new"], search),
  worker: (name: string, search?: Search): string => href(["deploys", "workers", name], search),
  release: (project: string, number: number, search?: Search): string =>
    href(["deploys", "releases", project, number], search),
  migration: (id: string | number, search?: Search): string => href(["deploys", "migrations", id], search),
  deadLetters: (search?: Search): string => href(["dead-letters"], search),
  deadLetter: (shard: string | number, number: string | number, search?: Search): string =>
    href(["dead-letters", shard, number], search),
  services: (search?: Search): string => href(["services"], search),
  service: (name: string, search?: Search): string => href(["services", name], search),
  cluster: (search?: Search): string => href(["cluster"], search),
};
