import { z } from "zod";

const Category = z.object({
  name: z.string(),
  get children() { return z.array(Category).default([]); },
});
const Order = z.object({
  id: z.uuid(),
  email: z.email(),
  cents: z.coerce.number().int().positive(),
  at: z.iso.datetime().transform(text => new Date(text).getTime()),
  payment: z.discriminatedUnion("type", [
    z.object({ type: z.literal("card"), last: z.string().length(4) }),
    z.object({ type: z.literal("cash") }),
  ]),
  category: Category.optional(),
}).refine(order => order.cents !== 13, "unlucky");

export async function use(round) {
  const order = {
    id: "9b1deb4d-3b7d-4bad-9bdd-2b0d7b3dcb6d",
    email: "ann@example.com",
    cents: `${12 + round}`,
    at: "2024-02-29T12:00:00Z",
    payment: { type: "card", last: "4242" },
    category: { name: "a", children: [{ name: "b" }] },
  };
  const invalid = Order.safeParse({ ...order, email: "ann", cents: -1, payment: { type: "gold" } });
  return [
    await Order.parseAsync(order).catch(error => [error instanceof z.ZodError, error.message]),
    z.prettifyError(invalid.error),
    z.toJSONSchema(z.object({ round: z.literal(round), tags: z.array(z.enum(["a", "b"])) })),
    z.url().safeParse("https://example.com/a").success,
  ];
}
