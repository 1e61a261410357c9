//! Runs random operations on long strings in three replicas: one that keeps its heap and its messages in memory, one that
//! decodes both for every turn, and one at semantics version 5, whose stored strings share nothing.
//! Only a stored program runs under that version.

use vm::Semantics;
use vm::{
    Address, Data, Effect, Identity, Input, Limits, Program, SegmentCache, Turn, TurnContext,
    Worker, turn,
};

const SCRIPT: &str = r#""use edition 2";
import { Buffer } from "node:buffer";
const shared = ["module ".repeat(300)];
export const Run = act(async (self, { outbox }) => {
  const below = count => Math.floor(Math.random() * count);
  const texts = ["word ".repeat(250)], byText = new Map();
  const pick = () => texts[below(2) ? texts.length - 1 : below(texts.length)];
  const piece = () => (below(40) ? ` ${below(3)}`.repeat(1 + below(60)) : "é");
  const operations = [
    () => texts.push(texts.at(-1) + piece()),
    () => texts.push(texts.at(-1) + piece()),
    () => texts.push(pick() + piece()),
    () => texts.push(piece() + pick()),
    () => texts.push(pick().slice(below(2) * below(50), -1 - below(50)) + "x".repeat(below(2))),
    () => texts.push({ text: pick() }.text, shared[0]),
    () => (texts[below(texts.length)] = pick()),
    () => (shared[1] = pick()),
    () => byText.set(pick(), pick()).size > 3 && byText.delete(byText.keys().next().value),
    () => below(30) || (texts.length = 1 + below(texts.length)),
  ];
  for (;;) {
    texts.push(await receive());
    for (let count = below(12); count > 0; count--) operations[below(operations.length)]();
    send(outbox, [pick(), pick(), shared[1], ...byText.values()]);
  }
});
export const Album = act(async (self, { outbox }) => {
  const below = count => Math.floor(Math.random() * count);
  const photo = () => Buffer.from(crypto.getRandomValues(new Uint8Array(30_000 + below(9000)))).toString("base64");
  const texts = [photo(), photo()], pick = () => texts[below(texts.length)];
  const operations = [
    () => `data:image/jpeg;base64,${pick()}`,
    () => JSON.stringify({ question: below(2) ? "Size?" : "Größe?", photos: [pick(), pick()] }).slice(0, 150_000),
    () => pick() + ` ${below(9)}`,
    () => pick().slice(below(3000), -below(3000) - 1),
    () => pick() + photo(),
  ];
  for (;;) {
    await receive();
    texts[below(6) % (texts.length + 1)] = operations[below(operations.length)]();
    send(outbox, [pick()]);
  }
});
export const Prompt = act(async () => {
  const photos = await receive(), urls = photos.map(data => `data:image/jpeg;base64,${data}`);
  const body = JSON.stringify({ question: "Größe?", urls });
  await fetch("https://model.example/", { method: "POST", body });
  return [photos, urls, body].length;
});
export const Growing = act(async (self, { outbox }) => {
  const texts = [];
  for (let text = "é"; ; send(outbox, [""])) {
    await receive();
    for (let count = 0; count < 100; count++) texts.push({ text: (text += " word"), last: text.at(-1) });
  }
});"#;

fn compile() -> Program {
    stored_programs::Sources::script("strings.js", SCRIPT).program("strings")
}

fn run(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    (seed, semantics): (u64, u32),
) -> Turn {
    let context = TurnContext {
        now_ms: 0,
        seed: u128::from(seed).to_le_bytes(),
        limits: &Limits::default(),
        input: None,
        cause: None,
        semantics: Semantics::new(semantics),
        rows: &vm::tables::NoRows,
    };
    let done = turn(program, worker, input, &context);
    assert_eq!(done.outcome, vm::Outcome::Waiting, "seed {seed}");
    done
}

fn start(program: &Program, name: &str, semantics: Semantics) -> Worker {
    let identity = Identity {
        address: Address::keyed(name, "1"),
        run: [7; 16],
    };
    let mut worker = Worker::new(program, name, identity).unwrap();
    let input = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    run(program, &mut worker, input, (0, semantics.number()));
    worker
}

fn message(body: Data) -> Input {
    Input::Message {
        body,
        sender: None,
        call: None,
    }
}

#[test]
fn shared_strings_change_no_result_and_are_equal_on_all_replicas() {
    let (program, latest) = (compile(), vm::semantics::LATEST);
    for (round, name) in (0..).zip(["Run", "Run", "Run", "Run", "Album"]) {
        let (mut hot, mut plain) = (
            start(&program, name, latest),
            start(&program, name, Semantics::new(5)),
        );
        let (mut body, mut cache) = (Data::text("first"), SegmentCache::default());
        for seed in round * 1000..round * 1000 + 100 {
            let mut cold =
                Worker::decode(&hot.encode(&program), &program, &Limits::default()).unwrap();
            let decoded = Data::decode(&body.encode()).unwrap();
            let done = run(&program, &mut hot, message(body), (seed, latest.number()));
            assert!(
                done == run(
                    &program,
                    &mut cold,
                    message(decoded.clone()),
                    (seed, latest.number())
                ),
                "seed {seed}"
            );
            assert!(
                done.effects == run(&program, &mut plain, message(decoded), (seed, 5)).effects,
                "seed {seed}"
            );
            assert!(
                hot.encode_segments(&program, &mut cache).concat() == cold.encode(&program),
                "seed {seed}"
            );
            let Some(Effect::Send { message, .. }) = done.effects.first() else {
                panic!("seed {seed}: nothing was sent");
            };
            body = message.as_array().unwrap()[0].clone();
        }
        assert!(hot.encode(&program).len() < plain.encode(&program).len());
    }
}

#[test]
fn the_prefixes_of_a_growing_string_take_linear_space() {
    let (program, latest) = (compile(), vm::semantics::LATEST);
    let [small, large] = [20, 200].map(|turns| {
        let mut worker = start(&program, "Growing", latest);
        for seed in 0..turns {
            run(
                &program,
                &mut worker,
                message(Data::Null),
                (seed, latest.number()),
            );
        }
        worker.encode(&program).len()
    });
    assert!(large < 12 * small, "{small} and {large} bytes");
}

#[test]
fn photos_are_stored_once_although_urls_and_a_request_contain_them() {
    let (program, latest) = (compile(), vm::semantics::LATEST);
    let mut random = crate::differential::generate::Random::new(1);
    let mut photo =
        || String::from_iter((0..1_400_000).map(|_| char::from(b'a' + random.below(26) as u8)));
    let photos = Data::array((0..5).map(|_| Data::text(photo())).collect()).unwrap();
    let mut worker = start(&program, "Prompt", latest);
    let done = run(&program, &mut worker, message(photos), (1, latest.number()));
    assert!(
        done.effects
            .iter()
            .any(|it| matches!(it, Effect::Send { .. }))
    );
    let encoded = worker.encode(&program);
    // The stored copy is that in the request, whose accent makes each unit two bytes.
    assert!(
        (14_000_000..14_100_000).contains(&encoded.len()),
        "{}",
        encoded.len()
    );
    assert!(Worker::decode(&encoded, &program, &Limits::default()).unwrap() == worker);
}
