// An approval with daily reminders, escalated to a second approver after a week. Either approver can decide.
//   troupe send Expense '{"id":7,"cents":12000,"approver":"bob"}'
//   troupe outbox Mail                                               shows the approval requests
//   troupe call Expense '{"id":7,"decision":"approved"}'             prints "approved"

type Submission = { id: number; cents: number; approver: string };
type Decision = { id: number; decision: "approved" | "rejected" };

declare const Mail: Troupe.Address<{ to: string; text: string }>;

const isDecision = (m: Decision): boolean => ["approved", "rejected"].includes(m.decision);

export const Expense = act<Submission | Decision>(async () => {
  const { id, approver } = await receive<Submission>(m => m.cents);
  for (let day = 0; ; day++) {
    send(Mail, { to: day < 7 ? approver : "controlling", text: `please decide on expense ${id}` });
    const answer = await receive<Decision>(isDecision, { timeout: "1d", otherwise: null });
    if (answer) return answer.decision;
  }
}, { key: m => m.id, reuse: "reject", others: "drop" });
