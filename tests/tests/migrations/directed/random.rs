//! Migrates random workflows before every turn, between scripts that differ only by edits without an effect. The
//! run must always move, and must behave like one that never does.
//!
//! `TROUPE_TEST_SEED` sets the random seed (default 0).

use super::{Run, compile, function, plan};
use crate::migrations::random::Random;

/// Statements in which `B` is a block, `N` a fresh number, and `~` a place for an edit.
const STATEMENTS: &[&str] = &[
    "n += await inbox.next(N);",
    "const vN = await bank.stepN(n); ~ out(vN + n);",
    "await sleep(N); list.push(new Item(N));",
    "out([n, await shop.stepN(), list.map(item => item.next()), ++count]);",
    "for (const xN of [N, 0]) { B out(xN) }",
    "for (let iN = 0; iN < 2; iN++) { later.push(() => iN + N); B }",
    "for await (const xN of numbers(N)) { B n += xN }",
    "if (n % 2) { B } else { B }",
    "try { B throw N } catch (e) { B out(e) }",
    "try { B } finally { B }",
    "switch (n % 2) { case 0: { B break } default: { B } }",
    "const fN = async aN => { B return aN + n }; ~ out(await fN(N));",
    "await saga(async () => { await step('sN', () => N, { undo: () => bank.undoN(n), repeat: true }); B throw new FinalError('N') }).catch(e => out(e.message));",
    "await forEach([N, 0], async xN => { B out(xN) }, { concurrency: 2 });",
    "await race([async () => { await shop.raceN(); B }, () => sleep(N)]);",
    "const { pN = await shop.defaultN() } = {}; ~ out(pN);",
];

const MODULE: &str = "~ let count = 0; ~ class Item { #n; ^ constructor(n) { this.#n = n } next() { ~ return this.#n++ } } ~
    async function* numbers(n) { ~ yield n; ~ await sleep(1); yield -n } ~";

fn block(random: &mut Random, depth: u32, fresh: &mut u32) -> String {
    let mut text = String::from("~ ");
    for _ in 0..=random.below(2) {
        *fresh += 1;
        let choices = if depth == 0 { 4 } else { STATEMENTS.len() };
        let statement = random
            .pick(&STATEMENTS[..choices])
            .replace('N', &fresh.to_string());
        for (at, part) in statement.split('B').enumerate() {
            if at > 0 {
                text += &block(random, depth - 1, fresh);
            }
            text += part;
        }
        text += " ~ ";
    }
    text
}

/// Fills the places for edits with declarations that change the numbers of slots, functions, nodes and lines.
fn edited(template: &str, random: &mut Random) -> String {
    let edit = |(at, character): (usize, char)| match (character, random.below(6)) {
        ('~', 0) => format!("const u{at} = {at};"),
        ('~', 1) => format!("const w{at} = () => {at};"),
        ('~', 2) => format!("{{ const u = [{at}]; String(u) }}"),
        ('~', 3) => "\n".to_owned(),
        ('^', 0..3) => "unused() {}".to_owned(),
        ('~' | '^', _) => String::new(),
        _ => character.to_string(),
    };
    function(&template.char_indices().map(edit).collect::<String>())
}

#[test]
fn neutral_edits_never_change_a_run() {
    let mut random = Random(tests::budget::first_seed());
    let mut moves = 0;
    for _ in 0..12 {
        let body = block(&mut random, 2, &mut 0);
        let template = format!(
            "{MODULE} @@ let n = 0; const list = [], later = []; {body} return [n, count, later.map(f => f())]"
        );
        let scripts = [
            edited(&template, &mut random),
            edited(&template, &mut random),
        ];
        let programs = [compile(&scripts[0]), compile(&scripts[1])];
        let plans = [0, 1].map(|from| plan(&programs[from], &programs[1 - from], ""));
        let mut reference = Run::start(&programs[0]);
        let mut moving = reference.clone();
        for from in [0, 1].into_iter().cycle().take(40) {
            if reference
                .log
                .last()
                .is_some_and(|last| last.starts_with(['=', '!']))
            {
                break;
            }
            let (old, new) = (&programs[from], &programs[1 - from]);
            let moved = moving.migrate((old, new), &plans[from]);
            assert_eq!(
                moved,
                Ok(Vec::new()),
                "{}\n\n{}",
                scripts[from],
                scripts[1 - from]
            );
            let input = if !reference.calls.is_empty() {
                "reply"
            } else if reference.inbox.is_empty() {
                "timer"
            } else {
                "3"
            };
            reference.step(&programs[0], input);
            moving.step(new, input);
            assert_eq!(
                moving.log,
                reference.log,
                "{}\n\n{}",
                scripts[from],
                scripts[1 - from]
            );
            moves += 1;
        }
    }
    assert!(moves > 20, "{moves}");
}
