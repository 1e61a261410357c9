// The operators that only combine the values of their operands.

import type { Evaluate } from "./code.ts";

export const BINARY: Record<string, (left: Evaluate, right: Evaluate) => Evaluate> = {
  "+": (left, right) => frame => left(frame) + right(frame),
  "-": (left, right) => frame => left(frame) - right(frame),
  "*": (left, right) => frame => left(frame) * right(frame),
  "/": (left, right) => frame => left(frame) / right(frame),
  "%": (left, right) => frame => left(frame) % right(frame),
  "**": (left, right) => frame => left(frame) ** right(frame),
  "<<": (left, right) => frame => left(frame) << right(frame),
  ">>": (left, right) => frame => left(frame) >> right(frame),
  ">>>": (left, right) => frame => left(frame) >>> right(frame),
  "&": (left, right) => frame => left(frame) & right(frame),
  "|": (left, right) => frame => left(frame) | right(frame),
  "^": (left, right) => frame => left(frame) ^ right(frame),
  "<": (left, right) => frame => left(frame) < right(frame),
  "<=": (left, right) => frame => left(frame) <= right(frame),
  ">": (left, right) => frame => left(frame) > right(frame),
  ">=": (left, right) => frame => left(frame) >= right(frame),
  "===": (left, right) => frame => left(frame) === right(frame),
  "!==": (left, right) => frame => left(frame) !== right(frame),
  "==": (left, right) => frame => left(frame) == right(frame),
  "!=": (left, right) => frame => left(frame) != right(frame),
  "&&": (left, right) => frame => left(frame) && right(frame),
  "||": (left, right) => frame => left(frame) || right(frame),
  "??": (left, right) => frame => left(frame) ?? right(frame),
  in: (left, right) => frame => left(frame) in right(frame),
  instanceof: (left, right) => frame => left(frame) instanceof right(frame),
};

export const UNARY: Record<string, (operand: Evaluate) => Evaluate> = {
  "+": operand => frame => +operand(frame),
  "-": operand => frame => -operand(frame),
  "!": operand => frame => !operand(frame),
  "~": operand => frame => ~operand(frame),
  typeof: operand => frame => typeof operand(frame),
  void: operand => frame => void operand(frame),
};
