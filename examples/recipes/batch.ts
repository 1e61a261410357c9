// Processes 10,000 records, 100 at a time. A failed record is listed in the result and does not stop the others.
//   troupe send Batch '{"id":"b-1","records":10000}'
//   troupe get Batch/b-1                                  shows progress and failed records

type Job = { id: string; records: number };

declare const Importer: Troupe.Address<{ record: number }>;

export const Batch = act<Job>(async () => {
  const { records } = await receive<Job>(m => m.records > 0);
  const progress = state({ done: 0, failed: [] as number[] });
  await forEach(Array(records).keys(), async (record: number) => {
    try {
      await call(Importer, { record }, { timeout: "10m" });
      progress.done++;
    } catch {
      progress.failed.push(record);
    }
  }, { concurrency: 100 });
  return progress;
}, { key: m => m.id, reuse: "reject" });
