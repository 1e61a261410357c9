// A two-week trial, then a charge every 30 days until the customer cancels. A plan change applies from the next charge.
//   troupe send Subscription '{"id":17,"customer":"ann","plan":"basic"}'
//   troupe call Subscription '{"id":17,"cancel":true}'               prints the plan and the months paid

const CENTS = { basic: 900, pro: 1900 };

type Plan = keyof typeof CENTS;
type Signup = { id: number; customer: string; plan: Plan };
type Change = { id: number; plan?: Plan; cancel?: boolean };
type Bill = { plan: Plan; months: number };

declare const Bank: Troupe.Address<{ from: string; cents: number; month: number }>;

const isPlan = (plan = ""): plan is Plan => Object.hasOwn(CENTS, plan);

/** Applies plan changes until the period ends. Returns `false` if the customer cancels first. */
async function renews(bill: Bill, period: Troupe.Duration): Promise<boolean> {
  return race([
    () => sleep(period).then(() => true),
    async () => {
      for (;;) {
        const change = await receive<Change>();
        if (change.cancel) return false;
        if (isPlan(change.plan)) bill.plan = change.plan;
      }
    },
  ]);
}

export const Subscription = act<Signup | Change>(async () => {
  const { customer, plan } = await receive<Signup>(m => isPlan(m.plan), { others: "drop" });
  const bill = state<Bill>({ plan, months: 0 });
  while (await renews(bill, bill.months === 0 ? "14d" : "30d")) {
    await call(Bank, { from: customer, cents: CENTS[bill.plan], month: bill.months + 1 }, { timeout: "7d" });
    bill.months++;
  }
  return bill;
}, { key: m => m.id, reuse: "reject" });
