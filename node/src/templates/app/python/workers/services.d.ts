// The services that workers call. Keep these types in step with the handlers in services/.

export interface Payment {
  charge(request: { order: string; cents: number }): { id: string };
  refund(order: string): boolean;
}
