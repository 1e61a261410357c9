// An hourly job that never overlaps: a scheduled time is skipped while an earlier run is active.
//   troupe schedules trigger Import                                  starts a run now
//   troupe list Import                                               shows the runs

declare const Warehouse: Troupe.Address<{ import: string }>;

export const Import = act(async () => call(Warehouse, { import: "orders" }, { timeout: "2h" }), {
  schedule: "0 * * * *",
  overlap: "skip",
});
