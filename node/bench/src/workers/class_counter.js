// The counter of counter.js as a class.
export const ClassCounter = act(class {
  total = 0;

  add(amount) {
    return this.total += amount;
  }
});
