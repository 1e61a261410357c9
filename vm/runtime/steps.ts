// `step`, which is part of every program of edition 2.

interface StepOptions {
  undo?: (result: unknown) => unknown;
  retry?: unknown;
  timeout?: number;
}

async function within(name: string, timeout: number, run: () => unknown): Promise<unknown> {
  const work = (async (): Promise<[unknown]> => [await run()])();
  for (;;) {
    const alarm = runtime.api.sleep(timeout);
    const result = await Promise.race([work, alarm]);
    if (result) return result[0];
    const error = runtime.stepTimeout(name, alarm);
    if (error) throw error;
  }
}

/** Runs a step's function or its undo. `attempt` cancels whatever a try has left running. */
function perform(name: string, run: () => unknown, retry: unknown, timeout?: number): unknown {
  if (retry === undefined && timeout === undefined) return run();
  return runtime.attempt(timeout === undefined ? run : (): unknown => within(name, timeout, run), { retry });
}

runtime.step = function step(name: string, body: () => unknown, options?: StepOptions): Promise<unknown> {
  const scope = runtime.beginStep(name, body, options);
  const { undo, retry, timeout } = options ?? {};
  if (undo) {
    runtime.addStepUndo(scope, async (): Promise<void> => {
      const due = runtime.beginStepUndo(scope);
      if (!due) return;
      await runtime.runIn(due.scope, (): unknown => perform(`undo of ${name}`, (): unknown => undo(due.result), retry, timeout));
      runtime.endStepUndo(scope);
    });
  }
  return runtime.runIn(scope, async (): Promise<unknown> => {
    let result = runtime.resumeStep(scope);
    try {
      result ??= [await perform(name, body, retry, timeout)];
      return result[0];
    } finally {
      runtime.endStep(scope, result);
    }
  });
};

export {};
