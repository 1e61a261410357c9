// The client of each probe. It runs unchanged in Node.js and in a worker.

export async function probe({ url, init, upload, headers = [] }) {
  try {
    const response = await fetch(url, upload ? { ...init, body: Uint8Array.from(upload) } : init);
    const { status, statusText, redirected } = response;
    const bytes = new Uint8Array(await response.arrayBuffer());
    const body = bytes.length > 4000 ? `${bytes.length} bytes, ending with ${bytes.at(-1)}` : String.fromCharCode(...bytes);
    const named = headers.map(name => response.headers.get(name));
    return { status, statusText, redirected, url: response.url, body, named, cookies: response.headers.getSetCookie() };
  } catch (error) {
    return { error: error.name };
  }
}
