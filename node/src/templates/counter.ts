// A durable counter. Each key, such as `Counter/apples`, has its own object, created by the first call.

export const Counter = act(class {
  total = 0;

  add(amount: number): number {
    this.total += amount;
    return this.total;
  }
});
