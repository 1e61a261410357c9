// A customer's loyalty account, as a command tree. A purchase earns one point for every 100 cents.

type Purchase = { type: "purchase"; customer: string; order: string; cents: number };
type Redeem = { type: "redeem"; customer: string; points: number };
type Loyalty = { points: number; spentCents: number; recentOrders: string[] };

const tier = (account: Loyalty): string =>
  account.spentCents >= 200_000 ? "gold" : account.spentCents >= 50_000 ? "silver" : "bronze";

function apply(account: Loyalty, message: Purchase | Redeem): Loyalty {
  if (message.type === "redeem") {
    if (message.points > account.points) throw new RangeError("not enough points");
    return { ...account, points: account.points - message.points };
  }
  return {
    points: account.points + Math.floor(message.cents / 100),
    spentCents: account.spentCents + message.cents,
    recentOrders: [...account.recentOrders, message.order].slice(-5),
  };
}

export const Account = act<Purchase | Redeem>(
  () =>
    withState(
      (): Loyalty => ({ points: 0, spentCents: 0, recentOrders: [] }),
      (loyalty) =>
        whileLoop(() =>
          waitFor(
            (m: Purchase | Redeem) => m.type === "purchase" || m.type === "redeem",
            (message) =>
              modifyState(
                loyalty,
                computeState([message], (m) => (account: Loyalty) => apply(account, m)),
              ),
          ),
        ),
      { as: "loyalty" },
    ),
  {
    daemon: true,
    key: (message) => message.customer,
    query: { tier, canRedeem: (account: Loyalty, points: number) => account.points >= points },
    labels: (account) => ({ tier: tier(account) }),
  },
);
