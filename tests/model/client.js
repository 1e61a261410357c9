// An HTTP client that throws for a failed status, as SDKs do.

import { sleep } from "troupe";

/** Waits before it throws a timeout. The step can then no longer resend in place, and runs its function again. */
async function fetchWithCleanup(url, options) {
  try {
    return await fetch(url, options);
  } catch (error) {
    if (Object(error).name === "TimeoutError") await sleep(1);
    throw error;
  }
}

export async function request(method, path, body, options) {
  const response = await fetchWithCleanup(`https://bank.example/${path}`, { method, body: body && JSON.stringify(body), ...options });
  if (!response.ok) throw Object.assign(new Error(`${path}: ${response.status}`), { status: response.status });
  return response.json();
}

export const post = (path, body = {}, options = {}) => request("POST", path, body, options);
export const get = (path, options) => request("GET", path, undefined, options);
export const soon = () => ({ signal: AbortSignal.timeout(5000) });
export const bearer = token => ({ headers: { authorization: `Bearer ${token}` } });
