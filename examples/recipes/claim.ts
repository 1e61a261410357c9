// An agent loop: a model uses tools and asks a person until it reaches a decision.
//   troupe send Claim '{"id":"c-1","from":"ann","claim":"the carpet is wet"}'
//   troupe outbox Mail                                              shows question 4
//   troupe call Claim '{"id":"c-1","question":4,"answer":"no"}'     prints the decision

type Filing = { id: string; from: string; claim: string };
type Answer = { id: string; question: number; answer: string };
type Step = { tool: string } | { ask: string } | { decision: string };

declare const Model: Troupe.Address<unknown[], Step>;
declare const Tools: Troupe.Address<{ tool: string }, unknown>;
declare const Mail: Troupe.Address<{ to: string; claim: string; question: number; text: string }>;

/** Returns a failure as a result, so that the model can react to it. */
async function useTool(request: { tool: string }): Promise<unknown> {
  try {
    return await call(Tools, request, { timeout: "1m" });
  } catch (error) {
    return { error: (error as Error).message };
  }
}

/** The question's number keeps a duplicate answer from being taken for the next one. */
async function askPerson(filing: Filing, question: number, text: string): Promise<Answer | null | undefined> {
  send(Mail, { to: filing.from, claim: filing.id, question, text });
  return receive<Answer>(m => m.answer && m.question === question, { timeout: "7d", otherwise: null });
}

export const Claim = act<Filing | Answer>(async () => {
  const filing = await receive<Filing>(m => m.claim);
  const talk = state<unknown[]>([filing]);
  for (;;) {
    const step = await call(Model, talk);
    talk.push(step);
    if ("tool" in step) {
      talk.push(await useTool(step));
    } else if ("ask" in step) {
      const answer = await askPerson(filing, talk.length, step.ask);
      if (!answer) return "no answer";
      talk.push(answer);
    } else {
      return step;
    }
  }
}, { key: m => m.id, reuse: "reject", others: "drop" });
