// A package in the style of vendors' SDKs and retry libraries.

class CardError extends Error {}

const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

export class Client {
  /** It uses callbacks, as `stripe` does, so a cancellation does not interrupt it. */
  charge(id) {
    const headers = { "Idempotency-Key": `pay-retry-${crypto.randomUUID()}` };
    return new Promise((resolve, reject) => {
      const send = left => {
        const options = { method: "POST", headers, body: JSON.stringify({ id }), signal: AbortSignal.timeout(8000) };
        void fetch("http://bank/charges", options).catch(() => undefined).then(response => {
          if (response?.ok) resolve(response.json());
          else if (left === 0 || (response && response.status < 500 && response.status !== 409)) reject(new CardError("the charge has failed"));
          else setTimeout(send, 500, left - 1);
        });
      };
      send(2);
    });
  }
}

export async function again(work) {
  for (let left = 2; ; left--) {
    try {
      return await work();
    } catch (error) {
      if (left === 0) throw error;
    }
    await pause(100);
  }
}
