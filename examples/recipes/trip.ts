// A saga that books a whole trip or nothing. Bookings that got no reply are cancelled too.
//   troupe call Trip '{"id":"t-1"}'                                  prints "booked"
//   troupe pause Car
//   troupe call Trip '{"id":"t-2"}'                                  ends after `troupe resume Car` in another terminal

type Company = Troupe.Address<{ book: string } | { cancel: string }>;

declare const Hotel: Company;
declare const Flight: Company;
declare const Car: Company;

export const Trip = act<{ id: string }>(async () => {
  const { id } = await receive<{ id: string }>(m => m.id);
  try {
    await saga(async () => {
      for (const company of [Hotel, Flight, Car]) {
        await step("book", () => call(company, { book: id }, { timeout: "10s" }), { undo: () => call(company, { cancel: id }) });
      }
    });
    return "booked";
  } catch (error) {
    return `not booked: ${(error as Error).message}`;
  }
}, { key: m => m.id, reuse: "reject" });
