import { actor } from "troupe";
import { repeat } from "./computations.js";

export const Engine = actor(class {
  repeat(name, times) { return repeat(name, times); }
}, { budget: 4 });
