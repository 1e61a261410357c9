//! The syntax that only standard programs have.

use super::assert_results;

#[test]
fn classes_have_fields_private_members_and_parents() {
    assert_results(&[
        (
            "class A { n = 1; static k = 5; add(x) { return this.n += x } } return new A().add(A.k)",
            "6",
        ),
        (
            "class A { #n = 1; #twice() { return this.#n * 2 } get v() { this.#n++; return this.#twice() } static has(o) { return #n in o } } return `${new A().v} ${A.has({})}`",
            "4 false",
        ),
        (
            "class A { constructor(public x) {} m() { return 'a' } } class B extends A { y = this.x + 1; m() { return super.m() + this.y } } return new B(2).m()",
            "a3",
        ),
        (
            "class A {} class B extends A { constructor() { this.x = 1 } } new B()",
            "E0301: ReferenceError: a derived class must call `super(…)` before it uses `this` or returns",
        ),
        (
            "let k = 1; class A { f = () => k } const a = new A(); k = 2; return a.f()",
            "2",
        ),
        (
            "function F() { this.n = arguments.length + (new.target === F ? 10 : 0) } return new F(1, 2).n",
            "12",
        ),
        (
            "const o = { __proto__: { m() { return 1 } }, m() { return super.m() + 1 }, get g() { return this.m() } }; return o.g",
            "2",
        ),
    ]);
}

#[test]
fn generators_and_async_functions_resume_where_they_stopped() {
    assert_results(&[
        (
            "function* g() { try { yield 1 + (yield 2) } finally { yield 9 } } const i = g(); return `${i.next().value} ${i.next(5).value} ${i.return(7).value} ${i.next().value}`",
            "2 6 9 7",
        ),
        (
            "function* a() { return yield 1 } function* b() { yield yield* a() } const i = b(); i.next(); return i.next(4).value",
            "4",
        ),
        (
            "let s = ''; function* g() { try { yield 1; yield 2 } finally { s += 'f' } } for (const x of g()) { s += x; break } return s",
            "1f",
        ),
        (
            "async function* g() { yield 1; yield await 2 } let s = 0; for await (const x of g()) s += x; return s",
            "3",
        ),
        (
            "const f = async n => n ? 1 + await f(n - 1) : 0; return f(1000)",
            "1000",
        ),
        (
            "let s = ''; const p = (async () => { s += 'a'; await 0; s += 'c' })(); s += 'b'; await p; return s",
            "abc",
        ),
        (
            "try { await Promise.reject(5) } catch (e) { return e + 1 } finally { await 0 }",
            "6",
        ),
    ]);
}

#[test]
fn bigints_and_templates_are_values() {
    assert_results(&[
        (
            "let n = 2n ** 64n; n++; return `${n} ${typeof n} ${n > 1}`",
            "18446744073709551617 bigint true",
        ),
        (
            "return 1n << 9999999n",
            "E0301: RangeError: a BigInt cannot have more than 262144 bits",
        ),
        (
            "const t = s => s, f = () => t`a\\n${1}`; return `${f() === f()} ${f().raw[0]}`",
            "true a\\n",
        ),
    ]);
}
