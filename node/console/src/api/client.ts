// The typed HTTP client. It adds the namespace and the token, and throws `ApiError` on failure.
import createClient, { defaultPathSerializer, type FetchOptions } from "openapi-fetch";
import { inNamespace } from "../lib/command";
import { createSignal } from "../lib/signal";
import { storedToken } from "../lib/token";
import { localError, responseError } from "./errors";
import { currentToken, renewToken } from "./renewal";
import type { components, paths } from "../../generated/schema";

export type Schemas = components["schemas"];

type Method = "get" | "post" | "delete";
export type PathWith<M extends Method> = {
  [P in keyof paths]: paths[P][M] extends { responses: unknown } ? P : never;
}[keyof paths];
type Body<R> = R extends { content: infer Content }
  ? Content extends { "application/json": infer Json }
    ? Json
    : Content[keyof Content]
  : undefined;
type Data<Operation> = Operation extends { responses: infer R } ? Body<R[keyof R & (200 | 201 | 202 | 204)]> : never;
type Init<Operation> = object extends FetchOptions<Operation> ? [FetchOptions<Operation>?] : [FetchOptions<Operation>];
type Call<M extends Method> = <P extends PathWith<M>>(
  path: P,
  ...init: Init<paths[P][M]>
) => Promise<Data<paths[P][M]>>;

/** The query parameters of a GET route. */
export type QueryOf<P extends PathWith<"get">> = paths[P]["get"] extends { parameters: { query?: infer Query } }
  ? NonNullable<Query>
  : never;

interface Api {
  GET: Call<"get">;
  POST: Call<"post">;
  DELETE: Call<"delete">;
  /** Also returns the response, for its status and headers. */
  request: <M extends Method, P extends PathWith<M>>(
    method: M,
    path: P,
    ...init: Init<paths[P][M]>
  ) => Promise<{ data: Data<paths[P][M]>; response: Response }>;
}

/** Whether the most recent request reached the node. */
export const reachable = createSignal(true);
/** Whether the node has rejected this tab's credentials. */
export const rejected = createSignal(false);

/** Fills in the parameters of a route and moves it into the current namespace. */
export function resolvePath(path: string, params: Record<string, unknown> = {}): string {
  // The browser would resolve these, so that pausing the instance `..` would pause its whole worker.
  const dots = Object.values(params).find((value) => value === "." || value === "..");
  if (dots) {
    const detail = `Browsers cannot send \`${dots}\` as part of a URL.`;
    throw localError(400, "Not available in a browser", detail, "Use the `troupe` command instead.");
  }
  return defaultPathSerializer(inNamespace(path), params);
}

async function send(request: Request, token: string | null): Promise<Response> {
  if (token) request.headers.set("Authorization", `Bearer ${token}`);
  let response: Response;
  try {
    response = await fetch(request, { redirect: "manual" });
  } catch (error) {
    if (request.signal.aborted) throw error;
    reachable.set(false);
    const hint = request.method === "GET" ? undefined : "The request may have been applied. Check before repeating it.";
    throw localError(0, "Cannot reach the node", `${location.host} did not respond.`, hint);
  }
  reachable.set(true);
  // An unsecured node begins to redirect when the browser connects to another machine, and a proxy when its login expires.
  if (response.type === "opaqueredirect")
    throw localError(307, "Redirected", "The request was not applied.", "Reload the page.");
  return response;
}

/** Sends a request with the tab's token. Status 401 means that nothing was applied, so a renewed token gets a try. */
async function sendWithToken(request: Request): Promise<Response> {
  let token = await currentToken();
  let response = await send(request.clone(), token);
  if (response.status !== 401) return response;
  if (token === storedToken() && !rejected.get()) await renewToken();
  if (token !== storedToken()) {
    token = storedToken();
    response = await send(request, token);
  }
  if (response.status === 401 && token === storedToken()) rejected.set(true);
  return response;
}

/** Sends a request with the tab's token, unless it has its own. Returns only successful responses. */
export async function authorizedFetch(request: Request): Promise<Response> {
  const response = await (request.headers.has("Authorization") ? send(request, null) : sendWithToken(request));
  if (response.ok) return response;
  throw await responseError(response);
}

type Untyped = Record<string, Record<Method, { responses: { 200: { content: { "application/json": unknown } } } }>>;
const client = createClient<Untyped>({ fetch: authorizedFetch, cache: "no-store" });

async function request(
  method: Method,
  path: string,
  init: { params?: Partial<Record<"path" | "query", Record<string, unknown>>> } = {},
): Promise<{ data: unknown; response: Response }> {
  const options = { ...init, params: { ...init.params, path: undefined } };
  const { data, response } = await client.request(method, resolvePath(path, init.params?.path), options);
  return { data, response };
}

const call = (method: Method) => async (path: string, init?: object) => (await request(method, path, init)).data;

export const api = { GET: call("get"), POST: call("post"), DELETE: call("delete"), request } as Api;
