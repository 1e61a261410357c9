// Projects that test the syntax that `tsc` translates: namespaces, enums and `using`.

const NAMESPACES = {
  "shapes.ts": `
    export namespace Types { export interface Point { x: number } }
    export namespace Shapes.Round {
      export const pi = 3, tau = pi * 2;
      export let made = 0;
      const secret = "hidden";
      export function circle(radius: number) { made++; return { area: pi * radius ** 2, secret }; }
    }
    export namespace Shapes.Round {
      export const { first, ...others } = { first: circle(1), pi, tau };
      export class Disc { size = circle(2).area; static count = () => made; }
    }
    export namespace Shapes { export enum Kind { Round, Flat } export import unit = Round.first; }`,
  "main.ts": `
    import { Shapes, Types } from "./shapes.js";
    import Round = Shapes.Round;
    import Point = Types.Point;
    class Money { constructor(public cents: number) {} }
    namespace Money { export const zero = new Money(0); }
    function greet() { return greet.prefix + "!"; }
    namespace greet { export let prefix = "hi"; }
    declare namespace total { const typed: number; }
    function total() { return 7; }
    enum Flag { Read = 1, Write = "ab".length, Both = Read | Write, Next = Flag.Both + Shapes.Kind.Flat }
    enum Flag { All = Both + 4 }
    namespace Flag { export const parse = (name: string) => Flag[name as "Read"]; }
    export async function work(pause: () => Promise<void>) {
      const point: Point = { x: new Round.Disc().size };
      Round.made += 10;
      await pause();
      greet.prefix = "hello";
      return [point, Round.Disc.count(), Shapes, Object.keys(Round), Money.zero, greet(), total(), Flag, Flag.parse("All")];
    }`,
};

const USING = {
  "main.ts": `
    const log: unknown[] = [];
    const open = (name: string, fails = false) => ({
      [Symbol.dispose]() { log.push("close " + name); if (fails) throw new Error(name); },
    });
    const describe = (error: any): unknown =>
      error.name === "SuppressedError" ? [describe(error.error), describe(error.suppressed)] : error.message;
    function early() {
      using first = open("first"), absent = null;
      for (using item of [open("a"), open("b"), open("never")]) if (log.includes("close a")) return "returned";
    }
    function* items() {
      using source = open("generator");
      yield 1;
      log.push("unreachable");
    }
    export async function work(pause: () => Promise<void>) {
      const connect = (name: string, fails = false) => ({
        async [Symbol.asyncDispose]() { await pause(); open(name, fails)[Symbol.dispose](); },
      });
      log.push(early());
      for (const item of items()) break;
      for (using once = open("loop"); ; ) break;
      try {
        using sync = open("sync", true);
        await using slow = connect("slow", true), plain = open("plain");
        await pause();
        throw new Error("body");
      } catch (error) {
        log.push(describe(error));
      }
      for (let round = 0; round < 2; round++) {
        await using connection = connect("round " + round);
        if (round === 0) continue;
        await pause();
      }
      try { using wrong = {} as any; } catch (error) { log.push(error instanceof TypeError); }
      return log;
    }`,
};

export const syntax = {
  "namespaces and merged declarations": { files: NAMESPACES },
  "using declarations": { files: USING },
};
