// @triggers Segmenter

import { defineClass } from "./intl.ts";
import { defineTag } from "./members.ts";
import { matchLocale, supportedLocales } from "./negotiation.ts";
import { checkMatcher, choice, requireOptions, unsupported } from "./options.ts";
import { canonicalLocales } from "./tags.ts";

const segmentEnds = native("segmentEnds");

const GRANULARITIES = ["grapheme", "word", "sentence"] as const;
type Granularity = (typeof GRANULARITIES)[number];
const WORD = /[\p{L}\p{Nd}\p{Nl}]|\p{Pc}{2}/u;
/** Only a dictionary tells whether a word ends between two letters of these scripts. */
const WITHOUT_SPACES = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}\p{sc=Lao}\p{sc=Khmer}\p{sc=Myanmar}]{2}/u;

interface Segment {
  segment: string;
  index: number;
  input: string;
  isWordLike?: boolean;
}

interface Segmentation {
  input: string;
  granularity: Granularity;
  ends: number[];
}

function segmentAt({ input, granularity, ends }: Segmentation, position: number): Segment {
  const index = position > 0 ? ends[position - 1] : 0;
  const segment = input.slice(index, ends[position]);
  return granularity === "word" ? { segment, index, input, isWordLike: WORD.test(segment) } : { segment, index, input };
}

class SegmentIterator {
  #text: Segmentation;
  #position = 0;

  constructor(text: Segmentation) {
    this.#text = text;
  }

  next(): IteratorResult<Segment, undefined> {
    if (this.#position === this.#text.ends.length) return { value: undefined, done: true };
    return { value: segmentAt(this.#text, this.#position++), done: false };
  }
}

Object.setPrototypeOf(SegmentIterator.prototype, Object.getPrototypeOf(Object.getPrototypeOf([].values())));
defineTag(SegmentIterator.prototype, "Segmenter String Iterator");

class Segments {
  #text: Segmentation;

  constructor(text: Segmentation) {
    this.#text = text;
  }

  containing(index: number): Segment | undefined {
    const { input, ends } = this.#text;
    const offset = Math.trunc(+index) || 0;
    if (offset < 0 || offset >= input.length) return undefined;
    let [low, high] = [0, ends.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (ends[middle] > offset) high = middle;
      else low = middle + 1;
    }
    return segmentAt(this.#text, low);
  }

  [Symbol.iterator](): SegmentIterator {
    return new SegmentIterator(this.#text);
  }
}

class Segmenter {
  #locale: string;
  #granularity: Granularity;

  constructor(locales: unknown = undefined, input: unknown = undefined) {
    const requested = canonicalLocales(locales);
    const options = requireOptions(input);
    checkMatcher(options);
    this.#locale = matchLocale(requested, undefined).base;
    this.#granularity = choice(options, "granularity", GRANULARITIES) ?? "grapheme";
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, undefined);
  }

  segment(text: unknown): Segments {
    const granularity = this.#granularity;
    const input = `${text}`;
    if (granularity === "word" && WITHOUT_SPACES.test(input)) {
      throw unsupported("finding the words of a text without spaces", "use a package that has a dictionary, or a service");
    }
    return new Segments({ input, granularity, ends: segmentEnds(input, granularity) });
  }

  resolvedOptions(): object {
    return { locale: this.#locale, granularity: this.#granularity };
  }
}

defineClass("Segmenter", Segmenter);
