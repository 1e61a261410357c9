// Interprets the text in the search box: a screen, a worker, an address, a key prefix, a message id or labels.
import { useDebouncedValue } from "@mantine/hooks";
import { useQueries } from "@tanstack/react-query";
import { Box, Boxes, ListFilter, type LucideIcon, Tag, Waypoints } from "lucide-react";
import { api, type QueryOf } from "../api/client";
import { exactKeyFirst, findByKey } from "../api/exactKey";
import { usePermissions } from "../api/permissions";
import { useWorkerNames } from "../api/queries";
import { splitAddress } from "../lib/format";
import { paths } from "../lib/paths";
import { permittedScreens } from "./navigation";

export interface SearchResult {
  label: string;
  href: string;
  icon: LucideIcon;
  /** What the result is, or the status of an instance. */
  kind: string;
  isStatus?: boolean;
  /** Whether the text is the whole key or address of this instance. */
  isExact?: boolean;
}

type Filter = Pick<QueryOf<"/v1/instances">, "key_prefix" | "where"> & { worker?: string };

const SHOWN = 8;

/** Returns the instance filter for a search. Text before a slash names a worker only if there is such a worker. */
function filterOf(text: string, workers: string[]): Filter {
  const { name, key } = splitAddress(text);
  const worker = text.includes("/") && workers.find((known) => known.toLowerCase() === name.toLowerCase());
  if (worker) return { worker: workers.includes(name) ? name : worker, key_prefix: key || undefined };
  if (!/^[^=]+=/.test(text)) return { key_prefix: text };
  const labels = text.split(/[&\s]+(?=[^=&\s]+=)/).map((label) => label.split(/=(.*)/s, 2));
  return { where: new URLSearchParams(labels).toString() };
}

/** Lists the first instances that match. A client that may not read the whole namespace asks worker by worker. */
function useInstances(text: string, workers: string[]): { found: SearchResult[]; loading: boolean; error: unknown } {
  const [settled] = useDebouncedValue(text, 120);
  const { can } = usePermissions();
  const { worker, ...filter } = filterOf(settled, workers);
  const readable = workers.filter((name) => can("read", name));
  const everywhere = can("read") ? [undefined] : readable;
  const scopes = worker ? readable.filter((name) => name === worker) : everywhere;
  const searches = scopes.map((name) => ({ name, query: { ...filter, limit: SHOWN } }));
  // Text that looks like an address or a label can also be a key.
  if (filter.key_prefix !== settled)
    searches.push(...everywhere.map((name) => ({ name, query: { key_prefix: settled, limit: SHOWN } })));
  const pages = useQueries({
    queries: (settled ? searches : []).map(({ name, query }) => ({
      queryKey: ["shared", "search", name, query],
      queryFn: async ({ signal }: { signal: AbortSignal }) => {
        const { instances, next } = await (name === undefined
          ? api.GET("/v1/instances", { params: { query }, signal })
          : api.GET("/v1/workers/{name}/instances", { params: { path: { name }, query }, signal }));
        const key = query.key_prefix;
        return exactKeyFirst(
          key,
          instances,
          key && next ? await findByKey(key, name ? [name] : undefined, signal) : [],
        );
      },
    })),
  });
  const rows = (settled === text ? pages : []).flatMap((page) => page.data ?? []);
  const isExact = (key: string): boolean => key === text || key === filter.key_prefix;
  const found = [...new Map(rows.map((row) => [`${row.name}/${row.key}`, row])).values()]
    .toSorted((a, b) => a.key.length - b.key.length)
    .filter(({ key }, index) => index < SHOWN || isExact(key))
    .map(({ name, key, status }) => ({
      label: `${name}/${key}`,
      href: paths.instance(name, key),
      icon: Box,
      kind: status,
      isStatus: true,
      isExact: isExact(key),
    }));
  const loading = settled !== text || pages.some((page) => page.isPending);
  return { found, loading, error: pages.find((page) => page.error)?.error };
}

/** Returns the results for a search, best first. */
export function useSearchResults(text: string): { results: SearchResult[]; loading: boolean; error: unknown } {
  const permissions = usePermissions();
  const workers = useWorkerNames();
  const { found, loading, error } = useInstances(text, workers);
  const matches = (label: string): boolean => label.toLowerCase().includes(text.toLowerCase());
  const filter = filterOf(text, workers);
  const results: SearchResult[] = found.filter((result) => result.isExact);
  if (/^[0-9a-f]{32}$/i.test(text)) {
    results.push({ label: text, href: paths.story(text.toLowerCase()), icon: Waypoints, kind: "Message" });
  }
  // An address can be opened at once, without waiting for the list.
  const { name, key } = splitAddress(text);
  if (text.includes("/") && name && key) {
    const address = { label: `${filter.worker ?? name}/${key}`, href: paths.instance(filter.worker ?? name, key) };
    const listed = found.some((result) => result.href === address.href);
    if (!listed && (loading || found.length === 0)) results.push({ ...address, icon: Box, kind: "Instance" });
  }
  const list = { href: paths.instances(filter), kind: "List" };
  if (filter.where) results.push({ ...list, label: `Instances with ${text}`, icon: Tag });
  for (const screen of permittedScreens(permissions)) {
    if (matches(screen.label)) results.push({ ...screen, kind: "Screen" });
  }
  for (const worker of text
    ? workers
        .filter(matches)
        .toSorted((a, b) => a.length - b.length)
        .slice(0, SHOWN)
    : []) {
    results.push({ label: worker, href: paths.instances({ worker }), icon: Boxes, kind: "Worker" });
  }
  results.push(...found.filter((result) => !results.includes(result)));
  if (filter.key_prefix) {
    results.push({ ...list, label: `All keys that start with ${filter.key_prefix}`, icon: ListFilter });
  }
  return { results, loading, error };
}
