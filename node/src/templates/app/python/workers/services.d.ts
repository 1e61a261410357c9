// The services that workers call. Keep these types in step with the handlers in services/.

declare const Payment: Troupe.AddressOf<{
  charge(request: { order: string; cents: number }): { id: string };
  refund(order: string): boolean;
}>;
