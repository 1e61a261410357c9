"use edition 2";

import { repeat } from "./computations.js";

export const Engine = act(class {
  repeat(name, times) { return repeat(name, times); }
}, { budget: 4 });
