// A package in the style of vendors' SDKs and retry libraries.

class CardError extends Error {}

const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

export class Client {
  async charge(id) {
    const headers = { "Idempotency-Key": `pay-retry-${crypto.randomUUID()}` };
    for (let left = 2; ; left--) {
      const options = { method: "POST", headers, body: JSON.stringify({ id }), signal: AbortSignal.timeout(8000) };
      const response = await fetch("http://bank/charges", options).catch(() => undefined);
      if (response?.ok) return response.json();
      if (left === 0 || (response && response.status < 500 && response.status !== 409)) throw new CardError("the charge has failed");
      await pause(500);
    }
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
