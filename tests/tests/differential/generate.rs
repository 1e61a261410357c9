//! Generates random programs from `grammar`, as trees that can be shrunk.

use std::fmt::Write as _;
use std::sync::LazyLock;

use crate::grammar::{RULES, SIMPLEST};
use crate::patterns;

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
    /// A placeholder for an expression: its type letter, and the variables in scope as (name, type, assignable).
    Hole(char, Vec<(char, char, bool)>),
    /// A placeholder for an assignable variable of the given type, written `«=N»`.
    Target(char),
}

struct Parsed {
    kind: char,
    pieces: Vec<Piece>,
    /// The type of the variable that the rule assigns to, if any.
    target: Option<char>,
    is_leaf: bool,
}

static PARSED: LazyLock<Vec<Parsed>> = LazyLock::new(|| RULES.iter().map(parsed).collect());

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
    if let (Some('='), Some(kind)) = (letters.next(), letters.next()) {
        return Piece::Target(kind);
    }
    let names = names.split_whitespace().filter_map(|name| {
        let mut letters = name.chars();
        Some((
            letters.next()?,
            letters.next()?,
            letters.next() == Some('!'),
        ))
    });
    Piece::Hole(kind.chars().next().unwrap_or('V'), names.collect())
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
    next_id: u32,
    /// The number of syntax tree nodes that may still be added.
    left: i32,
}

/// Generates the program for a seed.
pub(crate) fn program(seed: u64) -> Node {
    let mut random = Random::new(seed);
    let left = 8 + random.below(32) as i32;
    let mut generator = Generator {
        random,
        names: Vec::new(),
        next_id: 0,
        left,
    };
    generator.node('V', 6)
}

impl Generator {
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
                rule.kind == kind && rule.is_leaf == is_leaf && rule.target.is_none_or(can_assign)
            })
            .collect();
        if rules.is_empty() {
            let simplest = SIMPLEST.iter().find(|(known, _)| *known == kind);
            return match simplest {
                Some((kind, text)) => Node::Leaf(*kind, (*text).to_owned()),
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
                Piece::Hole(kind, names) => {
                    let outer = self.names.len();
                    self.names
                        .extend(names.iter().map(|(letter, kind, assigned)| Name {
                            name: format!("{letter}{id}"),
                            kind: *kind,
                            may_be_assigned: *assigned,
                        }));
                    let child = self.node(*kind, depth.saturating_sub(1));
                    children.push(child);
                    self.names.truncate(outer);
                }
                Piece::Target(kind) => {
                    let fits =
                        |name: &&Name| name.may_be_assigned && (name.kind == *kind || *kind == 'V');
                    let targets: Vec<&Name> = self.names.iter().filter(fits).collect();
                    let target = self.random.pick(&targets).name.clone();
                    children.push(Node::Leaf('=', target));
                }
                Piece::Text(_) | Piece::Name(_) => {}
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
            let fits =
                |child: &&Node| child.kind() != '=' && (child.kind() != 'P') == (kind != 'P');
            all.extend(children.iter().filter(fits).cloned());
        }
        let simplest = SIMPLEST.iter().find(|(kind, _)| *kind == self.kind());
        if let Some((kind, text)) = simplest
            && self.render().len() > text.len()
        {
            all.push(Node::Leaf(*kind, (*text).to_owned()));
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
