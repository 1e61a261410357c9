//! Generates random programs from `grammar` and `async_grammar`, as trees that can be shrunk.

use std::fmt::Write as _;
use std::sync::LazyLock;

use crate::differential::{async_grammar, grammar, patterns};

/// A seeded generator of small integers.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ 0x0123_4567_89AB_CDEF)
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) as usize % end
    }

    pub(crate) fn pick<'t, T>(&mut self, of: &'t [T]) -> &'t T {
        &of[self.below(of.len())]
    }
}

/// A part of a grammar rule's template. See `grammar.rs` for the notation.
#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    /// A variable that the rule declares, written `@x`.
    Name(char),
    /// A placeholder for an expression: its type letter, the variables in scope as (name, type, assignable), and its
    /// change of context, such as `/a` or `+l`.
    Hole(char, Vec<(char, char, bool)>, String),
    /// A placeholder for an assignable variable of the given type, written `«=N»`.
    Target(char),
    /// A context that the rule needs, written `«?a»`.
    Needs(char),
}

struct Parsed {
    kind: char,
    pieces: Vec<Piece>,
    /// The type of the variable that the rule assigns to, if any.
    target: Option<char>,
    is_leaf: bool,
}

static PARSED: LazyLock<Vec<Parsed>> = LazyLock::new(|| {
    grammar::RULES
        .iter()
        .chain(async_grammar::RULES)
        .map(parsed)
        .collect()
});

/// Returns the simplest program of a kind.
fn simplest(kind: char) -> Option<&'static str> {
    let mut all = grammar::SIMPLEST.iter().chain(async_grammar::SIMPLEST);
    all.find(|(known, _)| *known == kind).map(|(_, text)| *text)
}

fn parsed((kind, text): &(char, &'static str)) -> Parsed {
    let mut pieces = vec![Piece::Text(String::new())];
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            '«' => {
                let inside: String = characters
                    .by_ref()
                    .take_while(|next| *next != '»')
                    .collect();
                pieces.push(hole(&inside));
                pieces.push(Piece::Text(String::new()));
            }
            '@' => {
                pieces.extend(characters.next().map(Piece::Name));
                pieces.push(Piece::Text(String::new()));
            }
            other => {
                if let Some(Piece::Text(text)) = pieces.last_mut() {
                    text.push(other);
                }
            }
        }
    }
    let is = |test: fn(&Piece) -> bool| pieces.iter().any(test);
    Parsed {
        kind: *kind,
        target: pieces.iter().find_map(|piece| match piece {
            Piece::Target(kind) => Some(*kind),
            _ => None,
        }),
        is_leaf: !is(|piece| matches!(piece, Piece::Hole(..) | Piece::Target(_))),
        pieces,
    }
}

fn hole(inside: &str) -> Piece {
    let (kind, names) = inside.split_once('|').unwrap_or((inside, ""));
    let mut letters = kind.chars();
    match (letters.next(), letters.next()) {
        (Some('='), Some(kind)) => return Piece::Target(kind),
        (Some('?'), Some(context)) => return Piece::Needs(context),
        _ => {}
    }
    let names = names.split_whitespace().filter_map(|name| {
        let mut letters = name.chars();
        Some((
            letters.next()?,
            letters.next()?,
            letters.next() == Some('!'),
        ))
    });
    Piece::Hole(
        kind.chars().next().unwrap_or('V'),
        names.collect(),
        kind.chars().skip(1).collect(),
    )
}

/// A program, or a part of one.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    /// A grammar rule, with one child for each of its placeholders, in order.
    Rule {
        rule: usize,
        id: u32,
        children: Vec<Node>,
    },
    Leaf(char, String),
}

struct Name {
    name: String,
    kind: char,
    may_be_assigned: bool,
}

struct Generator {
    random: Random,
    names: Vec<Name>,
    /// The letters of the enclosing constructs, such as `a` in an async function.
    context: String,
    next_id: u32,
    /// The number of syntax tree nodes that may still be added.
    left: i32,
}

/// Generates the expression for a seed.
pub(crate) fn program(seed: u64) -> Node {
    Generator::new(seed, 8).node('V', 6)
}

/// Generates the async function for a seed.
pub(crate) fn async_program(seed: u64) -> Node {
    Generator::new(seed, 50).node('m', 9)
}

impl Generator {
    fn new(seed: u64, size_min: i32) -> Generator {
        let mut random = Random::new(seed);
        let left = size_min + random.below(32) as i32;
        Generator {
            random,
            names: Vec::new(),
            context: String::new(),
            next_id: 0,
            left,
        }
    }

    fn node(&mut self, kind: char, depth: u32) -> Node {
        self.left -= 1;
        let kind = if kind == 'V' && self.random.below(3) > 0 {
            *self
                .random
                .pick(&['N', 'T', 'B', 'L', 'O', 'D', 'M', 'S', 'R', 'N', 'T', 'L'])
        } else {
            kind
        };
        let is_leaf = depth == 0 || self.left <= 0 || self.random.below(6) == 0;
        if is_leaf && let Some(leaf) = self.leaf(kind) {
            return leaf;
        }
        let rules: Vec<usize> = (0..PARSED.len())
            .filter(|rule| {
                let rule = &PARSED[*rule];
                let can_assign = |target| {
                    let mut names = self.names.iter();
                    names.any(|name| name.may_be_assigned && (target == name.kind || target == 'V'))
                };
                let is_allowed = |piece: &Piece| !matches!(piece, Piece::Needs(letter) if !self.context.contains(*letter));
                rule.kind == kind && rule.is_leaf == is_leaf && rule.target.is_none_or(can_assign) && rule.pieces.iter().all(is_allowed)
            })
            .collect();
        if rules.is_empty() {
            return match simplest(kind) {
                Some(text) => Node::Leaf(kind, text.to_owned()),
                // Helper kinds, such as the names of `Math` functions, have no entry in `SIMPLEST`.
                None => self.any_of(kind),
            };
        }
        let rule = *self.random.pick(&rules);
        self.filled(rule, depth)
    }

    fn any_of(&mut self, kind: char) -> Node {
        let rules: Vec<usize> = (0..PARSED.len())
            .filter(|rule| PARSED[*rule].kind == kind)
            .collect();
        let rule = *self.random.pick(&rules);
        self.filled(rule, 0)
    }

    fn leaf(&mut self, kind: char) -> Option<Node> {
        let known: Vec<&Name> = self
            .names
            .iter()
            .filter(|name| name.kind == kind || kind == 'V')
            .collect();
        if !known.is_empty() && self.random.below(2) == 0 {
            return Some(Node::Leaf(kind, self.random.pick(&known).name.clone()));
        }
        match kind {
            'R' => Some(Node::Leaf('R', patterns::pattern(&mut self.random))),
            'N' if self.random.below(2) == 0 => Some(Node::Leaf('N', number(&mut self.random))),
            'T' if self.random.below(2) == 0 => Some(Node::Leaf('T', text(&mut self.random))),
            _ => None,
        }
    }

    fn filled(&mut self, rule: usize, depth: u32) -> Node {
        let id = self.next_id;
        self.next_id += 1;
        let mut children = Vec::new();
        for piece in &PARSED[rule].pieces {
            match piece {
                Piece::Hole(kind, names, change) => {
                    let (outer, context) = (self.names.len(), self.context.clone());
                    if change.starts_with('/') {
                        self.context.clear();
                    }
                    self.context.push_str(change);
                    self.names
                        .extend(names.iter().map(|(letter, kind, assigned)| Name {
                            name: format!("{letter}{id}"),
                            kind: *kind,
                            may_be_assigned: *assigned,
                        }));
                    let child = self.node(*kind, depth.saturating_sub(1));
                    children.push(child);
                    self.names.truncate(outer);
                    self.context = context;
                }
                Piece::Target(kind) => {
                    let fits =
                        |name: &&Name| name.may_be_assigned && (name.kind == *kind || *kind == 'V');
                    let targets: Vec<&Name> = self.names.iter().filter(fits).collect();
                    let target = self.random.pick(&targets).name.clone();
                    children.push(Node::Leaf('=', target));
                }
                Piece::Text(_) | Piece::Name(_) | Piece::Needs(_) => {}
            }
        }
        Node::Rule { rule, id, children }
    }
}

/// Generates a number literal of random length and exponent.
fn number(random: &mut Random) -> String {
    let digits = 1 + random.below(17);
    let mut text = String::from("(");
    if random.below(3) == 0 {
        text.push('-');
    }
    let first = 1 + random.below(9);
    text.push_str(&first.to_string());
    let point = random.below(digits + 1);
    for at in 1..digits {
        if at == point {
            text.push('.');
        }
        text.push_str(&random.below(10).to_string());
    }
    if random.below(3) == 0 {
        let exponent = random.below(620) as i64 - 330;
        text.push_str(&format!("e{exponent}"));
    }
    text + ")"
}

/// Fragments of random strings, escaped for a literal.
const PIECES: &[&str] = &[
    "a", "b", "c", "A", "B", "1", "2", "0", " ", "-", "_", ".", ",", "é", "😀", "ß", "İ", "ı", "ſ",
    "Σ", "ς", "ﬁ", "ǅ", "K", "e\\u0301", "\\ud83d", "\\ude00", "\\n", "\\u2028", "\\ufeff",
    "\\u00a0", "$", "$1", "$<n>", "%20", "/", "\\\\", "\\'", "(", "[",
];

fn text(random: &mut Random) -> String {
    let count = random.below(7);
    let pieces: String = (0..count).map(|_| *random.pick(PIECES)).collect();
    format!("'{pieces}'")
}

impl Node {
    /// Returns the source code.
    pub(crate) fn render(&self) -> String {
        let mut out = String::new();
        self.write(&mut out);
        out
    }

    fn write(&self, out: &mut String) {
        match self {
            Node::Leaf(_, text) => out.push_str(text),
            Node::Rule { rule, id, children } => {
                let mut children = children.iter();
                for piece in &PARSED[*rule].pieces {
                    match piece {
                        Piece::Text(text) => out.push_str(text),
                        Piece::Needs(_) => {}
                        Piece::Name(letter) => {
                            write!(out, "{letter}{id}").expect("writing to a string cannot fail");
                        }
                        Piece::Hole(..) | Piece::Target(_) => {
                            if let Some(child) = children.next() {
                                child.write(out);
                            }
                        }
                    }
                }
            }
        }
    }

    fn kind(&self) -> char {
        match self {
            Node::Leaf(kind, _) => *kind,
            Node::Rule { rule, .. } => PARSED[*rule].kind,
        }
    }

    /// Returns smaller programs, made by replacing a node with one of its children or with the simplest form of its
    /// kind.
    pub(crate) fn smaller(&self) -> Vec<Node> {
        let mut all = Vec::new();
        if let Node::Rule { children, .. } = self {
            let kind = self.kind();
            let fits = |child: &&Node| {
                if kind.is_ascii_lowercase() {
                    child.kind() == kind
                } else {
                    child.kind() != '=' && (child.kind() != 'P') == (kind != 'P')
                }
            };
            all.extend(children.iter().filter(fits).cloned());
        }
        if let Some(text) = simplest(self.kind())
            && self.render().len() > text.len()
        {
            all.push(Node::Leaf(self.kind(), text.to_owned()));
        }
        if let Node::Rule { rule, id, children } = self {
            for (at, child) in children.iter().enumerate() {
                for smaller in child.smaller() {
                    let mut children = children.clone();
                    children[at] = smaller;
                    all.push(Node::Rule {
                        rule: *rule,
                        id: *id,
                        children,
                    });
                }
            }
        }
        all
    }
}
