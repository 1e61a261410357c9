// Request and response over HTTP: each message starts a run, and the run's result is the response.
//   troupe call Quote '{"item":"lamp","count":3}'
//   curl 'localhost:7070/v1/workers/Quote/messages?wait=outcome' --data '{"item":"lamp","count":3}'

type Inquiry = { item?: string; count?: number };

declare const Prices: Troupe.Address<{ item: string }, { cents: number }>;

export const Quote = act<Inquiry>(async () => {
  const { item, count = 0 } = await receive<Inquiry>();
  if (!item || !(count > 0)) return { error: "say an item and a count" };
  try {
    const price = await call(Prices, { item }, { timeout: "3s" });
    return { item, cents: price.cents * count };
  } catch {
    return { error: "no price" };
  }
});
