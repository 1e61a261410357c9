// The methods with which `using` closes an iterator.
// @triggers Symbol.dispose Symbol.asyncDispose

import { defineMethods } from "./define.ts";
import "./dispose.ts";

const grandparent = (value: object): object => Object.getPrototypeOf(Object.getPrototypeOf(value));

defineMethods(grandparent([].keys()), {
  [Reflect.get(Symbol, "dispose")](this: Iterator<unknown>): void {
    this.return?.();
  },
});

defineMethods(grandparent(async function* () {}.prototype), {
  async [Reflect.get(Symbol, "asyncDispose")](this: AsyncIterator<unknown>): Promise<void> {
    await this.return?.();
  },
});
