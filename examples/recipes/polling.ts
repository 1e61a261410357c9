// Polls a server with increasing delays until a job is done, for at most an hour.
//   echo '{"done":true}' > job.json; python3 -m http.server 8000 -b 127.0.0.1     in another terminal
//   troupe call Poll '{"url":"http://127.0.0.1:8000/job.json"}'      prints the file's content

/** Uses a loop instead of `retry`, so that each answered request has a new idempotency key. */
async function poll(url: string): Promise<unknown> {
  for (let pause = 1000; ; pause = Math.min(pause * 2, 60_000)) {
    try {
      const { body } = await call(Http, { url, ok: true });
      if (body?.done) return body;
    } catch (error) {
      if (!(error as Troupe.WaitError).passing) throw error;
    }
    await sleep(pause);
  }
}

export const Poll = act<{ url: string }>(async () => {
  const { url } = await receive<{ url: string }>(m => m.url);
  return race([
    () => poll(url),
    async () => {
      await sleep("1h");
      throw new Error("not done in time");
    },
  ]);
});
