// Finds the instances that have exactly one key. In a list by key prefix, they can be on any page.
import { api, type Schemas } from "./client";
import { isStatus } from "./errors";
import { POLL_MS, queryClient } from "./queries";

type Summary = Schemas["InstanceSummary"];

/** Unlike the deployed workers, these include children and undeployed workers. */
async function workersWithInstances(): Promise<string[]> {
  const { workers } = await queryClient.fetchQuery({
    queryKey: ["shared", "counts"],
    queryFn: () => api.GET("/v1/instances/counts"),
    staleTime: POLL_MS,
  });
  return workers.filter(({ instances }) => instances > 0).map(({ name }) => name);
}

/** Returns the instances with this key, of the given workers or else of all. */
export async function findByKey(key: string, workers: string[] | undefined, signal: AbortSignal): Promise<Summary[]> {
  const read = async (name: string): Promise<Summary[]> => {
    try {
      return [await api.GET("/v1/workers/{name}/instances/{key}", { params: { path: { name, key } }, signal })];
    } catch (error) {
      // A valid prefix, such as `.`, need not be a key that can be requested.
      if (isStatus(error, 404) || isStatus(error, 400)) return [];
      throw error;
    }
  };
  return (await Promise.all((workers ?? (await workersWithInstances())).map(read))).flat();
}

/** Moves the rows with this key to the front, and adds those of `found` that are missing. */
export function exactKeyFirst<Row extends Summary>(key: string | null | undefined, rows: Row[], found: Row[]): Row[] {
  const exact = new Map([...found, ...rows.filter((row) => row.key === key)].map((row) => [row.name, row]));
  return [...exact.values(), ...rows.filter((row) => row.key !== key)];
}
