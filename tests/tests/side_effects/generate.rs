//! Random scripts, and random edits of them.

use tests::random::Random;

use crate::side_effects::script::{Block, Form, Id, Node, Route, Script, Step};

const CALLS: [Option<&str>; 6] = [
    None,
    Some(""),
    Some(""),
    Some("timeout: 1000"),
    Some("timeout: 700, retry: { attempts: 2, backoff: 200 }"),
    Some("timeout: 1000, otherwise: error => fail(error)"),
];
const ROUTES: [Route; 5] = [
    Route::Direct,
    Route::Direct,
    Route::Loop,
    Route::RaceLoop,
    Route::Class,
];
const WAITS: [&str; 4] = ["", "others: \"keep\"", "debounce: 200", "timeout: 3000"];
const CHILDREN: [&str; 3] = ["", "timeout: 900", "timeout: 600, otherwise: noop()"];
const OPTIONS: [&str; 6] = [
    "",
    "",
    "",
    ", limit: { runs: 1 }",
    ", idle: 1500",
    ", limit: { runs: 1 }, idle: 1500",
];
/// Request fields. There are only a few names and values, so that unrelated requests resemble each other.
const FIELDS: [&str; 3] = ["cents", "currency", "capture"];
const VALUES: [&str; 4] = ["5", "6", "true", "\"EUR\""];

pub(crate) struct Generator {
    random: Random,
    last_id: Id,
    form: Form,
}

impl Generator {
    pub(crate) fn new(seed: u64, form: Form) -> Generator {
        Generator {
            random: Random::new(seed),
            last_id: 0,
            form,
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.below(choices.len())]
    }

    fn id(&mut self) -> Id {
        self.last_id += 1;
        self.last_id
    }

    pub(crate) fn script(&mut self) -> Script {
        Script {
            body: self.nodes(3, true),
            options: self.pick(&OPTIONS),
            form: self.form,
        }
    }

    fn nodes(&mut self, depth: usize, may_wait: bool) -> Vec<Node> {
        let count = 1 + self.random.below(3) + usize::from(depth == 3);
        (0..count).map(|_| self.node(depth, may_wait)).collect()
    }

    fn node(&mut self, depth: usize, may_wait: bool) -> Node {
        let kind = match self.random.below(if depth == 0 { 12 } else { 25 }) {
            0 | 1 if may_wait => return Node::Wait(self.id(), self.pick(&WAITS)),
            2 => return Node::Delay(self.pick(&[100, 800, 2000])),
            3 if depth < 2 && self.random.below(2) == 0 => return Node::Fail,
            0..12 => return self.step(),
            12..16 => Block::Saga,
            16..18 => Block::Retry,
            18 => Block::Catch,
            19 => Block::Each(2, 1 + self.random.below(2)),
            // More calls than the shard sends to one service at a time.
            20 if depth == 3 => {
                return Node::Block(self.id(), Block::Each(20, 20), vec![self.step()]);
            }
            20 | 21 => Block::Race,
            22 => Block::Parallel,
            _ => Block::Child(self.pick(&CHILDREN)),
        };
        let body = match kind {
            Block::Race | Block::Parallel => (0..2)
                .map(|_| Node::Block(self.id(), Block::Branch, self.nodes(depth - 1, may_wait)))
                .collect(),
            Block::Child(_) => vec![Node::Block(
                self.id(),
                Block::Saga,
                self.nodes(depth - 1, false),
            )],
            _ => self.nodes(depth - 1, may_wait),
        };
        Node::Block(self.id(), kind, body)
    }

    fn step(&mut self) -> Node {
        let mut step = Step {
            id: self.id(),
            call: self.pick(&CALLS),
            fields: Vec::new(),
            has_undo: self.random.below(4) > 0,
            route: match self.form {
                Form::Tree => Route::Direct,
                _ => self.pick(&ROUTES),
            },
        };
        for _ in 0..self.random.below(3) {
            self.change_request(&mut step);
        }
        Node::Step(step)
    }

    fn change_request(&mut self, step: &mut Step) {
        let field = (self.pick(&FIELDS), self.pick(&VALUES));
        match step.fields.iter().position(|(name, _)| *name == field.0) {
            Some(at) if step.fields[at] == field => drop(step.fields.remove(at)),
            Some(at) => step.fields[at] = field,
            None => step.fields.push(field),
        }
    }

    /// Returns the script after one to four random edits.
    pub(crate) fn edited(&mut self, script: &Script) -> Script {
        let mut script = script.clone();
        for _ in 0..=self.random.below(4) {
            self.edit(&mut script.body);
        }
        script
    }

    fn edit(&mut self, root: &mut Vec<Node>) {
        let list = self.list(root);
        let at = self.random.below(list.len() + 1);
        let other = self.random.below(list.len().max(1));
        match (self.random.below(10), list.get_mut(at)) {
            (0..3, Some(Node::Step(step))) => self.change_request(step),
            (3, Some(Node::Step(step))) => step.has_undo = !step.has_undo,
            (4, Some(_)) => list.swap(at, other),
            (5, Some(Node::Step(_) | Node::Delay(_))) => drop(list.remove(at)),
            (6, Some(_)) => {
                let wrapped = list.drain(at.min(other)..=at.max(other)).collect();
                list.insert(at.min(other), Node::Block(self.id(), Block::Retry, wrapped));
            }
            (7 | 8, Some(Node::Step(step))) => {
                // Move the step, possibly changing its request and putting a new step in its old position.
                let mut moved = step.clone();
                if self.random.below(2) == 0 {
                    self.change_request(&mut moved);
                }
                match self.random.below(2) {
                    0 => list[at] = self.step(),
                    _ => drop(list.remove(at)),
                }
                let list = self.list(root);
                list.insert(self.random.below(list.len() + 1), Node::Step(moved));
            }
            _ => list.insert(at, self.step()),
        }
    }

    /// Picks a random command sequence at any depth of the script.
    fn list<'a>(&mut self, nodes: &'a mut Vec<Node>) -> &'a mut Vec<Node> {
        let is_block = |at: &usize| matches!(nodes[*at], Node::Block(..));
        let blocks: Vec<usize> = (0..nodes.len()).filter(is_block).collect();
        let has_branches = matches!(nodes.first(), Some(Node::Block(_, Block::Branch, _)));
        if blocks.is_empty() || !has_branches && self.random.below(5) < 2 {
            return nodes;
        }
        let Node::Block(_, _, body) = &mut nodes[self.pick(&blocks)] else {
            unreachable!()
        };
        self.list(body)
    }
}
