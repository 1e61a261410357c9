// A fair queue: one job at a time per tenant, five in total and 100 per minute, so no tenant blocks the others.
//   troupe call Job '{"tenant":"ann","job":1}'

type Task = { tenant: string; job: number };

declare const Renderer: Troupe.Address<Task>;

export const Job = act<Task>(async () => spawn(Rendering, await receive<Task>(), { result: true }), {
  // An empty key rejects a message that lacks either field. The braces make each tenant a key group.
  key: m => (m.tenant && m.job ? `{${m.tenant}}/${m.job}` : ""),
  reuse: "reject",
  limit: { runs: 1, per: "group" },
});

export const Rendering = act<never, Task>(async (_self, { config }) => call(Renderer, config, { timeout: "10m" }), {
  limit: { runs: 5, starts: 100, every: "1m" },
});
