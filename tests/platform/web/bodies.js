// Headers, requests and responses, with every kind of body.

const failure = promise => promise.then(() => "resolved", error => error.name);

export async function work(pause) {
  const results = {};
  const headers = new Headers([["B", " 1 "], ["set-cookie", "x=1"], ["b", "2"], ["Set-Cookie", "y=2"], ["a", ""]]);
  const entries = headers.entries();
  results.first = entries.next().value;
  await pause();
  headers.set("c", "late");
  results.headers = [[...entries], headers.get("set-cookie"), headers.getSetCookie(), `${entries}`];

  const form = new FormData();
  form.append('na"me', "line\nbreak é");
  form.append("file", new Blob([new Uint8Array([0, 255, 13, 10, 45, 45])], { type: "Image/PNG" }), "ü.png");
  form.append("empty", "");
  const request = new Request("https://example.com/a#b", { method: "post", body: form, credentials: "omit" });
  const copy = request.clone();
  await pause();
  results.form = [];
  for (const [name, value] of await new Request(request).formData()) {
    const file = value.name && [value.name, value.type, [...new Uint8Array(await value.arrayBuffer())]];
    results.form.push([name, file ?? value]);
  }
  results.request = [request.bodyUsed, copy.bodyUsed, copy.method, copy.url, copy.credentials];
  results.reread = await failure(request.text());
  results.query = [...(await new Response(new URLSearchParams({ a: "1 2", b: "&" })).formData())];

  const { readable, writable } = new TransformStream();
  const response = new Response(readable, { status: 201, headers: { "content-type": "application/json" } });
  const reads = Promise.all([response.clone().json(), response.blob()]);
  const writer = writable.getWriter();
  for (const part of ['{"a":', "[1]}"]) {
    await writer.write(new TextEncoder().encode(part));
    await pause();
  }
  await writer.close();
  const [value, blob] = await reads;
  results.streamed = [value, blob.type, await blob.slice(1, -1).text(), response.bodyUsed];

  const plain = new Response("text");
  const reader = plain.body.getReader();
  results.locked = [plain.bodyUsed, await failure(plain.text())];
  reader.releaseLock();
  results.forwarded = [await new Response(plain.body).text(), plain.bodyUsed];
  results.generated = await new Response((async function* () { yield "a"; yield new Uint8Array([98]); })()).text();

  const data = await fetch("data:Text/Plain;charset=utf-8;base64,w6k=");
  results.data = [data.status, data.headers.get("content-type"), await data.text()];
  results.malformed = await fetch("data:;base64,%").catch(error => [error.name, error.message]);
  return results;
}
