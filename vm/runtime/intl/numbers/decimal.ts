// Exact decimal numbers, and their rounding.

import { choice, integer, isObject, type Options } from "../options.ts";

/** The number 0.`digits` × 10^`point`. `digits` has no zero at either end, and is empty for zero. */
export interface Decimal {
  isNegative: boolean;
  digits: string;
  point: number;
  special?: "nan" | "infinity";
}

/** A rounded number, with the digits that are shown. */
export interface Rounded {
  value: Decimal;
  whole: string;
  fraction: string;
}

export interface DigitOptions {
  minimumIntegerDigits: number;
  minimumFractionDigits?: number;
  maximumFractionDigits?: number;
  minimumSignificantDigits?: number;
  maximumSignificantDigits?: number;
  roundingMode: string;
  roundingIncrement: number;
  trailingZeroDisplay: string;
  roundingPriority: string;
}

const MODES = ["ceil", "floor", "expand", "trunc", "halfCeil", "halfFloor", "halfExpand", "halfTrunc", "halfEven"];
const INCREMENTS = [1, 2, 5, 10, 20, 25, 50, 100, 200, 250, 500, 1000, 2000, 2500, 5000];
const PRIORITIES = ["auto", "morePrecision", "lessPrecision"];
const ZERO_DISPLAYS = ["auto", "stripIfInteger"];

function decimal(isNegative: boolean, digits: string, point: number): Decimal {
  let start = 0;
  let end = digits.length;
  while (digits[start] === "0") start++;
  while (end > start && digits[end - 1] === "0") end--;
  return { isNegative, digits: digits.slice(start, end), point: start < end ? point - start : 0 };
}

export function fromNumber(number: number): Decimal {
  const isNegative = number < 0 || Object.is(number, -0);
  if (!Number.isFinite(number)) {
    return { isNegative, digits: "", point: 0, special: Number.isNaN(number) ? "nan" : "infinity" };
  }
  const text = Math.abs(number).toExponential();
  const end = text.indexOf("e");
  return decimal(isNegative, text[0] + text.slice(2, end), Number(text.slice(end + 1)) + 1);
}

function toPrimitive(value: unknown): unknown {
  if (!isObject(value)) return value;
  const convert = Reflect.get(value, Symbol.toPrimitive) ?? Date.prototype[Symbol.toPrimitive];
  return Reflect.apply(convert, value, ["number"]);
}

/** Keeps all digits of a BigInt or a string. */
export function fromValue(input: unknown): Decimal {
  if (typeof input === "number") return fromNumber(input);
  const value = toPrimitive(input);
  if (typeof value !== "bigint") {
    const number = +(value as number);
    if (typeof value !== "string" || !Number.isFinite(number) || number === 0) return fromNumber(number);
  }
  const text = `${value}`.trim();
  const match = /^([+-]?)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i.exec(text);
  if (!match) return fromValue(BigInt(text));
  return decimal(match[1] === "-", match[2] + match[3], match[2].length + Number(match[4] ?? 0));
}

export function scaled(value: Decimal, power: number): Decimal {
  return power === 0 || !value.digits ? value : { ...value, point: value.point + power };
}

/** `half` is negative, zero or positive as the discarded part compares to half a step. */
function roundsUp(mode: string, isNegative: boolean, half: number, isOdd: boolean): boolean {
  if (half !== 0 && mode.startsWith("half")) return half > 0;
  if (mode === "ceil" || mode === "halfCeil") return !isNegative;
  if (mode === "floor" || mode === "halfFloor") return isNegative;
  return mode === "halfEven" ? isOdd : mode === "expand" || mode === "halfExpand";
}

/** Rounds to a multiple of `increment` × 10^-`places`. */
function roundAt(value: Decimal, places: number, mode: string, increment: number): Decimal {
  const { digits, isNegative } = value;
  const kept = value.point + places;
  if (!digits || (kept >= digits.length && increment === 1)) return value;
  const units = kept > 0 ? BigInt(digits.slice(0, kept).padEnd(kept, "0")) : 0n;
  const rest = kept < 0 ? "01" : digits.slice(kept);
  const step = BigInt(increment);
  const remainder = units % step;
  if (remainder === 0n && !rest) return value;
  // Any digits after the first discarded one can only break a tie.
  const half = Number(remainder) * 10 + Number(rest.charAt(0)) + (rest.length > 1 ? 0.5 : 0) - increment * 5;
  const isUp = roundsUp(mode, isNegative, half, (units / step) % 2n === 1n);
  const result = `${units - remainder + (isUp ? step : 0n)}`;
  return decimal(isNegative, result, result.length - places);
}

export function round(input: Decimal, options: DigitOptions): Rounded {
  const { maximumFractionDigits: places, maximumSignificantDigits: precision } = options;
  const significantPlaces = (precision ?? 0) - (input.digits ? input.point : 1);
  let isSignificant = places === undefined;
  if (places !== undefined && precision !== undefined) {
    isSignificant = significantPlaces >= places === (options.roundingPriority === "morePrecision");
  }
  const value = roundAt(
    input,
    isSignificant ? significantPlaces : places!,
    options.roundingMode,
    options.roundingIncrement,
  );
  const { digits, point } = value;
  const whole = point > 0 ? digits.slice(0, point).padEnd(point, "0") : "";
  let fraction = point < 0 ? "0".repeat(-point) + digits : digits.slice(point);
  if (fraction || options.trailingZeroDisplay === "auto") {
    const shown = isSignificant
      ? options.minimumSignificantDigits! - (digits ? point : 1)
      : options.minimumFractionDigits!;
    fraction = fraction.padEnd(shown, "0");
  }
  return { value, whole: whole.padStart(options.minimumIntegerDigits, "0"), fraction };
}

function fractionRange(minimum: unknown, maximum: unknown, fewest: number, most: number): [number, number] {
  const low = integer(minimum, "minimumFractionDigits", 0, 100);
  const high = integer(maximum, "maximumFractionDigits", 0, 100);
  if (low === undefined) return high === undefined ? [fewest, most] : [Math.min(fewest, high), high];
  if (high !== undefined && low > high) throw new RangeError("maximumFractionDigits value is out of range.");
  return [low, high ?? Math.max(most, low)];
}

/** `fewest` and `most` are the default numbers of fraction digits. */
export function digitOptions(options: Options, fewest: number, most: number, isCompact: boolean): DigitOptions {
  const minimumIntegerDigits = integer(options.minimumIntegerDigits, "minimumIntegerDigits", 1, 21) ?? 1;
  const { minimumFractionDigits, maximumFractionDigits, minimumSignificantDigits, maximumSignificantDigits } = options;
  const roundingIncrement = integer(options.roundingIncrement, "roundingIncrement", 1, 5000) ?? 1;
  if (!INCREMENTS.includes(roundingIncrement)) throw new RangeError("roundingIncrement value is out of range.");
  const roundingMode = choice(options, "roundingMode", MODES) ?? "halfExpand";
  let roundingPriority = choice(options, "roundingPriority", PRIORITIES) ?? "auto";
  const trailingZeroDisplay = choice(options, "trailingZeroDisplay", ZERO_DISPLAYS) ?? "auto";
  const hasSignificant = minimumSignificantDigits !== undefined || maximumSignificantDigits !== undefined;
  const hasFraction = minimumFractionDigits !== undefined || maximumFractionDigits !== undefined;
  const hasBoth = roundingPriority !== "auto";
  let significant: [number, number] | undefined;
  let fraction: [number, number] | undefined;
  if (hasSignificant || hasBoth) {
    const low = integer(minimumSignificantDigits, "minimumSignificantDigits", 1, 21) ?? 1;
    significant = [low, integer(maximumSignificantDigits, "maximumSignificantDigits", low, 21) ?? 21];
  }
  if (hasBoth || (!hasSignificant && (hasFraction || !isCompact))) {
    fraction = fractionRange(
      minimumFractionDigits,
      maximumFractionDigits,
      fewest,
      roundingIncrement > 1 ? fewest : most,
    );
  } else if (!hasSignificant) {
    [fraction, significant, roundingPriority] = [[0, 0], [1, 2], "morePrecision"];
  }
  if (roundingIncrement > 1) {
    if (significant) throw new TypeError("roundingIncrement cannot be combined with significant digits");
    if (fraction![0] !== fraction![1]) throw new RangeError("maximumFractionDigits value is out of range.");
  }
  return {
    minimumIntegerDigits,
    minimumFractionDigits: fraction?.[0],
    maximumFractionDigits: fraction?.[1],
    minimumSignificantDigits: significant?.[0],
    maximumSignificantDigits: significant?.[1],
    roundingMode,
    roundingIncrement,
    trailingZeroDisplay,
    roundingPriority,
  };
}
