// A payment library that generates its own idempotency keys, retries on its own, and uses callbacks internally.
export function post(body) {
  const key = `library-${crypto.randomUUID()}`;
  return new Promise((resolve, reject) => {
    const attempt = retries => {
      const retry = () => (retries < 1 ? setTimeout(attempt, 100 + Math.random() * 100, retries + 1) : fail(true));
      const fail = passing => reject(Object.assign(new Error("the request failed"), { passing }));
      const headers = { "Idempotency-Key": key, "X-Retry-Count": String(retries) };
      fetch(`https://bank.example/${body.split(" ")[0]}`, { method: "POST", body, headers, timeout: 2000 }).then(
        ({ ok, status }) => (ok ? resolve(status) : status === 409 || status >= 500 ? retry() : fail(false)),
        retry,
      );
    };
    attempt(0);
  });
}
