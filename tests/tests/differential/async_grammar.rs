//! The grammar of random async programs, in the notation of `grammar.rs`.
//!
//! Kinds: m the main function, s statement, e any value, f function, p promise or thenable, i iterable, j async
//! iterable, g generator object of either kind, c class, o instance. `«s/ay»` starts a function body with the given
//! contexts, `«s+l»` adds a context, and `«?a»` needs one. Contexts: a `await`, y `yield`, l loop, t method of a class.
//! `t` logs a label and a value. No function can refer to itself by name, and all loops are bounded.
//!
//! The rules avoid two bugs of QuickJS: after `continue`, closures share the variable of a `for` loop; and if the body
//! of `for await` throws, the result of the iterator's `return` method is not awaited.

use crate::differential::grammar::Rule;

/// The simplest program of each kind, for shrinking.
pub(crate) const SIMPLEST: &[Rule] = &[
    ('s', ";"),
    ('e', "0"),
    ('f', "(() => 1)"),
    ('p', "Promise.resolve(2)"),
    ('i', "[3]"),
    ('j', "[4]"),
    ('g', "[5].values()"),
    ('c', "Base"),
    ('o', "new Base()"),
];

#[rustfmt::skip]
pub(crate) const RULES: &[Rule] = &[
    ('m', "async () => { let @v = 1; «s/a|ve!» «s/a|ve!» «s/a|ve!» return @v; }"),

    // Statements.
    ('s', "t('@k');"), ('s', "«?a»await sleep(1);"), ('s', "«?a»await t('@k');"), ('s', "«?y»t('@k', yield 1);"),
    ('s', "«?l»break;"), ('s', "«?l»continue;"), ('s', "ticks('@k');"),
    ('s', "{ «s» «s» }"), ('s', "{ «s» «s» «s» }"), ('s', "t('@k', «e»);"), ('s', "«=e» = «e»;"),
    ('s', "«?a»{ «s» await sleep(1); «s» }"), ('s', "«?a»t('@k', await «p»);"), ('s', "«?y»t('@k', yield «e»);"),
    ('s', "if (t('@k', «e»)) return «e»;"), ('s', "if (t('@k', «e»)) throw «e»;"), ('s', "if («e») «s» else «s»"),
    ('s', "{ let @v = «e»; «s|ve!» «s|ve!» t('@k', @v); }"),
    ('s', "{ const @f = «f»; «s|ff» t('@k', @f(«e|ff»)); }"),
    ('s', "{ const @p = «p»; «s|pp» watch('@k', @p); }"),
    ('s', "{ const @g = «g»; watch('@k', @g.next()); «s|gg» watch('@l', @g.next(«e»)); «s|gg» }"),
    ('s', "{ const @c = «c»; const @o = new @c(«e»); «s|cc oo» t('@k', @o.read()); }"),
    ('s', "{ const [@a, @b = «e»] = «i»; «s|ae be» }"), ('s', "{ let { a: @a = «e», ...@b } = { b: «e» }; «s|ae! be» }"),
    ('s', "watch('@k', «p»);"), ('s', "watch('@k', «f»(«e»));"), ('s', "queueMicrotask(() => { try { «s/» } catch {} });"),
    ('s', "try { «s» } catch (@e) { t('@k', @e); «s|ee» }"), ('s', "try { «s» } finally { t('@k'); «s» }"),
    ('s', "try { «s» throw «e»; } catch { «s» } finally { «s» }"), ('s', "try { return «e»; } finally { «s» }"),
    ('s', "for (let @i = 0; @i < 2; @i++) { const @x = @i; «s+l|xe» }"), ('s', "do { «s+l» } while (false);"),
    ('s', "{ const @f = []; for (let @i = 0; @i < 2; @i++) { @f.push(() => @i); do { «s+l|ie» } while (false); } t('@k', @f.map(f => f())); }"),
    ('s', "for (const @x of «i») { t('@k', @x); «s+l|xe» }"), ('s', "for (const @x in { a: 1, b: 2 }) { «s+l|xe» }"),
    ('s', "«?a»for await (const @x of «j») try { t('@k', @x); «s+l|xe» } catch (@e) { t('@e', @e); break; }"),
    ('s', "«?a»@l: for await (const @x of «j») try { for (const @y of «i») { «s+l|xe ye» continue @l; } } catch {}"),
    ('s', "@l: { try { «s» break @l; } finally { «s» } }"),
    ('s', "switch («e») { case 0: «s» case «e»: «s» break; default: «s» }"),

    // Values. Operators keep operands pending across `await` and `yield`.
    ('e', "0"), ('e', "1"), ('e', "'@k'"), ('e', "undefined"), ('e', "null"), ('e', "7n"), ('e', "new RangeError()"),
    ('e', "«?t»this.a"), ('e', "«?t»this.#p"), ('e', "«?t»this.#p++"), ('e', "«?t»super.read()"),
    ('e', "«?a»(await sleep(1), 2)"), ('e', "«?a»(await null)"), ('e', "«?y»(yield)"),
    ('e', "t('@k', «e»)"), ('e', "(n(«e») + n(«e»))"), ('e', "[«e», ...«i», «e»]"), ('e', "({ a: «e», [n(«e»)]: «e» })"),
    ('e', "(«e» ? «e» : «e»)"), ('e', "(«e» && «e»)"), ('e', "(«e» ?? «e»)"), ('e', "`${n(«e»)}-${n(«e»)}`"),
    ('e', "(«=e» = «e»)"), ('e', "(«=e» ||= «e»)"), ('e', "([«=e» = «e»] = «i», 3)"), ('e', "«e»?.a"), ('e', "«p»"),
    ('e', "«f»(«e», «e»)"), ('e', "«f».call(«e», ...«i»)"), ('e', "new Map([[«e», «e»]]).size"),
    ('e', "«?a»(await «e»)"), ('e', "«?a»(await «p»)"), ('e', "«?a»(await «f»(«e»))"), ('e', "«?a»(await sleep(1), «e»)"),
    ('e', "«?y»(yield «e»)"), ('e', "«?y»(yield* «i»)"), ('e', "«?a»«?y»(yield* «j»)"),
    ('e', "«g».next(«e»)"), ('e', "«g».return?.(«e»)"), ('e', "«g».throw?.(«e»)"),
    ('e', "«o».run(«e»)"), ('e', "(«o».a += n(«e»))"), ('e', "(«o».value = «e»)"), ('e', "«o».value"),
    ('e', "(«o» instanceof «c»)"), ('e', "«?t»(this.#p = «e»)"), ('e', "«?t»super.run(«e»)"),

    // Functions.
    ('f', "(x => t('@k', x))"), ('f', "(async x => t('@k', x))"), ('f', "(x => { throw t('@k', x); })"),
    ('f', "(async x => { await sleep(1); return t('@k', x); })"),
    ('f', "(@x => «e/|xe!»)"), ('f', "(async @x => «e/a|xe!»)"), ('f', "(function (@x) { «s/|xe!» return arguments.length; })"),
    ('f', "(async function (@x, @y = «e/|xe») { «s/a|xe! ye» «s/a|xe! ye» return «e/a|xe!»; })"),
    ('f', "(async (...@x) => { «s/a|xe» })"), ('f', "«f».bind(null, «e»)"), ('f', "«?t»(async () => «e/at»)"),

    // Promises.
    ('p', "Promise.resolve('@k')"), ('p', "Promise.reject('@k')"), ('p', "later('@k')"), ('p', "new Promise(() => {})"),
    ('p', "Promise.resolve(«e»)"), ('p', "Promise.reject(«e»)"), ('p', "Derived.resolve(«e»)"),
    ('p', "new Promise((@a, @b) => { «s/|af bf» @a(«e/»); })"),
    ('p', "Promise.resolve({ then(@a, @b) { «s/|af bf» @a(«e/»); } })"),
    ('p', "«p».then(«f»)"), ('p', "«p».then(«f», «f»)"), ('p', "«p».catch(«f»)"), ('p', "«p».finally(«f»)"),
    ('p', "Promise.all([«p», «e», «p»])"), ('p', "Promise.race([«p», «p»])"), ('p', "Promise.any([«p», «p»])"),
    ('p', "Promise.allSettled([«p», «p»])"), ('p', "Promise.all(«i»)"), ('p', "Derived.race(«i»)"),
    ('p', "(async () => { «s/a» «s/a» })()"), ('p', "(async () => { «s/a» return «p/a»; })()"),

    // Iterables and generators.
    ('i', "[1, 2]"), ('i', "'ab'"), ('i', "counter('@k')"), ('i', "[«e», «p»]"), ('i', "new Set([«e», «e»])"),
    ('i', "(function* () { «s/y» yield «e/y»; «s/y» })()"),
    ('i', "(function* () { try { yield 1; «s/y» } finally { t('@k'); «s/y» } })()"),
    ('j', "asyncCounter('@k')"), ('j', "«i»"), ('j', "(async function* () { «s/ay» yield «e/ay»; «s/ay» })()"),
    ('j', "(async function* () { try { yield 1; «s/ay» } finally { t('@k'); «s/ay» } })()"),
    ('g', "counter('@k')"), ('g', "asyncCounter('@k')"),
    ('g', "(function* () { try { «s/y» yield 1; «s/y» } catch (@e) { yield @e; } finally { «s/y» } })()"),
    ('g', "(async function* () { try { «s/ay» yield 1; «s/ay» } catch (@e) { yield @e; } finally { «s/ay» } })()"),
    ('g', "(async function* () { «s/ay» return «e/ay»; })()"),

    // Classes.
    ('c', "Base"),
    ('c', "(class extends «c» { #p = 1; b = «e/t»; async run(@x) { «s/at|xe!» return «e/at|xe!»; } })"),
    ('c', "(class extends «c» { #p; constructor(@x) { super(«e/|xe»); t('@k', «e/t|xe»); } get value() { return «e/t»; } })"),
    ('c', "(class extends «c» { #p = 2; static s = t('@k'); [n(«e»)] = 1; *run() { «s/yt» } set value(@x) { «s/t|xe» } })"),
    ('c', "(class extends «c» { #p = 3; async #m(@x) { «s/at|xe» } run(@x) { return this.#m(@x); } })"),
    ('o', "new Base(1)"), ('o', "new «c»(«e»)"),
];
