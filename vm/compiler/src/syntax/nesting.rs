//! Limits how deeply a source file may nest, before it is parsed.
//!
//! The parser, scope analysis and compiler all recurse on the native stack. This check limits their recursion to about
//! twice the nesting limit for any input; ordinary programs stay far below it.
//!
//! The scanner skips strings, templates, comments and regular expressions. It estimates the parser's depth from the
//! open brackets and, inside each, the operators and nested statement prefixes (such as `if (…)`) of the current
//! statement. It does not need the full grammar, as long as it never underestimates.

use vm::codes;
use vm::limits::{BuildLimit, BuildLimits};
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

/// A bracket costs the parser about as much stack as this many operators.
const BRACKET_WEIGHT: u32 = 5;

/// The class of the previous token, which determines the meaning of `/` and where a statement ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PreviousToken {
    /// The end of an operand.
    Operand,
    /// The end of a block, or of an object literal.
    Block,
    /// The end of a block that is certainly a statement, so that no operator can follow.
    Statement,
    /// A token that must be followed by an operand.
    Operator,
    /// A dot. The next word is a name even if it is a keyword.
    Dot,
    /// A word that could be an operator or a name.
    Either,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bracket {
    Round {
        is_header: bool,
    },
    /// The body of a statement or of a function declaration.
    Body,
    Other,
    Template,
}

/// The part of a statement that has been scanned, on the way to its body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Introducer {
    None,
    /// `function` at the start of a statement.
    Function,
    /// A keyword such as `if`, or the name of a declared function. Parentheses follow.
    BeforeParentheses,
    /// Those parentheses, or a keyword such as `else`.
    BeforeBody,
}

#[derive(Clone, Copy, Debug)]
struct Level {
    bracket: Bracket,
    /// Whether the bracket holds the parentheses before a [`Bracket::Body`].
    precedes_body: bool,
    /// The number of prefixes that nest another statement, such as `if (…)`, since the last statement ended.
    heads: u32,
    /// The number of operators since the last comma or end of a statement.
    operators: u32,
    /// Set after a semicolon: `else` continues the statement, and anything else starts a new one.
    ended: bool,
    /// Set after `case` or `default`: the next colon is not a label.
    in_case: bool,
}

impl Level {
    fn new(bracket: Bracket) -> Level {
        Level {
            bracket,
            precedes_body: false,
            heads: 0,
            operators: 0,
            ended: false,
            in_case: false,
        }
    }
}

struct Scanner<'t> {
    bytes: &'t [u8],
    at: usize,
    previous: PreviousToken,
    newline: bool,
    /// The last word was `if`, `while`, `for` or `with`.
    header: bool,
    /// The previous token, if it shows that a brace after it, or after its parentheses, opens a [`Bracket::Body`].
    introducer: Introducer,
    /// Whether the text may be parsed as a script, in which `await` and `yield` can be names.
    may_be_script: bool,
    levels: Vec<Level>,
    total: u32,
    max: u32,
}

/// Returns an error at the position where the text exceeds the nesting limit, if it does.
pub(super) fn check(
    text: &str,
    may_be_script: bool,
    limits: &BuildLimits,
) -> Result<(), Box<Diagnostic>> {
    let mut scanner = Scanner {
        bytes: text.as_bytes(),
        at: 0,
        previous: PreviousToken::Operator,
        newline: true,
        header: false,
        introducer: Introducer::None,
        may_be_script,
        levels: vec![Level::new(Bracket::Other)],
        total: 0,
        max: limits.nesting_depth.saturating_mul(BRACKET_WEIGHT),
    };
    if text.starts_with("#!") {
        scanner.skip_line();
    }
    while scanner.at < scanner.bytes.len() {
        let start = scanner.at;
        if scanner.at_html_comment() {
            let span = Span::new(start as u32, start as u32 + 3);
            let diagnostic =
                Diagnostic::error(codes::SYNTAX, span, "HTML comments are not allowed");
            return Err(Box::new(
                diagnostic.with_hint("start the comment with `//`"),
            ));
        }
        if !scanner.token() {
            return Err(Box::new(ambiguous_slash(start)));
        }
        if scanner.total > scanner.max {
            let span = Span::new(start as u32, start as u32 + 1);
            let diagnostic = Diagnostic::error(
                codes::LIMIT_NESTING,
                span,
                BuildLimit::NestingDepth.message(limits),
            );
            return Err(Box::new(
                diagnostic.with_hint("assign subexpressions to variables: `const part = …`"),
            ));
        }
    }
    Ok(())
}

fn ambiguous_slash(at: usize) -> Diagnostic {
    let span = Span::new(at as u32, at as u32 + 1);
    let message = "this `/` could be a division or the start of a regular expression";
    Diagnostic::error(codes::SYNTAX, span, message).with_hint(
        "for a division, parenthesize the left operand; for a regular expression that starts a \
                    statement, insert `;` before it",
    )
}

impl<'t> Scanner<'t> {
    fn peek(&self, ahead: usize) -> u8 {
        self.bytes.get(self.at + ahead).copied().unwrap_or(0)
    }

    fn level(&mut self) -> &mut Level {
        self.levels
            .last_mut()
            .expect("the outermost level is never closed")
    }

    fn count_operator(&mut self) {
        self.level().operators += 1;
        self.total += 1;
    }

    fn count_head(&mut self) {
        self.level().heads += 1;
        self.total += 1;
    }

    fn end_expression(&mut self) {
        let operators = std::mem::take(&mut self.level().operators);
        self.total -= operators;
    }

    fn end_statement(&mut self) {
        self.end_expression();
        let heads = std::mem::take(&mut self.level().heads);
        self.total -= heads;
        self.level().ended = false;
        self.level().in_case = false;
    }

    fn open(&mut self, bracket: Bracket) {
        self.levels.push(Level::new(bracket));
        self.total += BRACKET_WEIGHT;
    }

    /// Closes the innermost bracket. Unmatched closing brackets are left for the parser to report.
    fn close(&mut self) -> Option<Bracket> {
        if self.levels.len() == 1 {
            return None;
        }
        let level = self.levels.pop()?;
        self.total -= BRACKET_WEIGHT + level.heads + level.operators;
        if level.precedes_body {
            self.introducer = Introducer::BeforeBody;
        }
        Some(level.bracket)
    }

    /// Returns whether the parser could skip the rest of the line as an HTML comment, which would hide its quotes.
    fn at_html_comment(&self) -> bool {
        let rest = &self.bytes[self.at..];
        (rest.starts_with(b"<!--") && (self.may_be_script || self.newline))
            || (rest.starts_with(b"-->") && self.may_be_script && self.newline)
    }

    fn skip_line(&mut self) {
        while self.at < self.bytes.len() && !matches!(self.bytes[self.at], b'\n' | b'\r') {
            // U+2028 and U+2029 end a line too.
            if self.bytes[self.at..].starts_with(&[0xe2, 0x80])
                && matches!(self.peek(2), 0xa8 | 0xa9)
            {
                break;
            }
            self.at += 1;
        }
    }

    /// Scans one token. Returns false at a `/` that could be either a division or the start of a regular expression.
    fn token(&mut self) -> bool {
        match self.peek(0) {
            b'\n' | b'\r' => {
                self.newline = true;
                self.at += 1;
                return true;
            }
            b' ' | b'\t' | 0x0b | 0x0c => {
                self.at += 1;
                return true;
            }
            b'/' if self.peek(1) == b'/' => {
                self.skip_line();
                return true;
            }
            b'/' if self.peek(1) == b'*' => {
                self.block_comment();
                return true;
            }
            _ if self.unicode_space() => return true,
            _ => {}
        }
        let introducer = std::mem::replace(&mut self.introducer, Introducer::None);
        match self.peek(0) {
            b'/' => return self.slash(),
            byte @ (b'\'' | b'"') => self.string(byte),
            b'`' => self.template_start(),
            b'0'..=b'9' => self.number(),
            b'.' if self.peek(1).is_ascii_digit() => self.number(),
            byte if is_name(byte) => self.word(introducer),
            _ => self.punctuation(introducer),
        }
        self.newline = false;
        true
    }

    fn unicode_space(&mut self) -> bool {
        let rest = &self.bytes[self.at..];
        let spaces: [&[u8]; 4] = [
            &[0xc2, 0xa0],
            &[0xef, 0xbb, 0xbf],
            &[0xe2, 0x80, 0xa8],
            &[0xe2, 0x80, 0xa9],
        ];
        let Some(found) = spaces.iter().find(|space| rest.starts_with(space)) else {
            return false;
        };
        self.newline |= found.len() == 3 && found[0] == 0xe2;
        self.at += found.len();
        true
    }

    fn block_comment(&mut self) {
        self.at += 2;
        while self.at < self.bytes.len() && !(self.peek(0) == b'*' && self.peek(1) == b'/') {
            self.newline |= matches!(self.peek(0), b'\n' | b'\r');
            self.at += 1;
        }
        self.at = (self.at + 2).min(self.bytes.len());
    }

    /// Called before a token that starts an operand or a statement.
    fn start_operand(&mut self, continues_statement: bool) {
        let ended = self.level().ended;
        let boundary = matches!(
            self.previous,
            PreviousToken::Block | PreviousToken::Statement
        ) || (self.previous == PreviousToken::Operand && self.newline);
        if (ended || boundary) && !continues_statement {
            self.end_statement();
        }
        self.level().ended = false;
    }

    fn string(&mut self, quote: u8) {
        self.start_operand(false);
        self.at += 1;
        while self.at < self.bytes.len() && !matches!(self.bytes[self.at], b'\n' | b'\r') {
            let byte = self.bytes[self.at];
            self.at += if byte == b'\\' { 2 } else { 1 };
            if byte == quote {
                break;
            }
        }
        self.previous = PreviousToken::Operand;
    }

    fn template_start(&mut self) {
        if self.previous == PreviousToken::Operand {
            self.count_operator();
        }
        self.start_operand(false);
        self.at += 1;
        self.template_text();
    }

    fn template_text(&mut self) {
        while self.at < self.bytes.len() {
            match self.bytes[self.at] {
                b'`' => {
                    self.at += 1;
                    self.previous = PreviousToken::Operand;
                    return;
                }
                b'\\' => self.at += 2,
                b'$' if self.peek(1) == b'{' => {
                    self.at += 2;
                    self.open(Bracket::Template);
                    self.previous = PreviousToken::Operator;
                    return;
                }
                _ => self.at += 1,
            }
        }
    }

    fn number(&mut self) {
        self.start_operand(false);
        while matches!(self.peek(0), b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'_' | b'.') {
            self.at += 1;
        }
        self.previous = PreviousToken::Operand;
    }

    /// Skips a name or keyword, and returns it.
    fn name(&mut self) -> &'t [u8] {
        let start = self.at;
        while is_name(self.peek(0)) && self.at < self.bytes.len() {
            if self.peek(0) == b'\\' && self.peek(2) == b'{' {
                self.at += 2;
                while self.at < self.bytes.len() && self.peek(0) != b'}' {
                    self.at += 1;
                }
            }
            self.at += 1;
        }
        &self.bytes[start..self.at.min(self.bytes.len())]
    }

    /// Returns how far a word advances a statement towards its body.
    fn introducer_after(&mut self, word: &[u8], before: Introducer) -> Introducer {
        let level = *self.level();
        let follows_semicolon = level.ended && !matches!(level.bracket, Bracket::Round { .. });
        let follows_block = matches!(
            self.previous,
            PreviousToken::Block | PreviousToken::Statement
        );
        match word {
            _ if before == Introducer::Function => Introducer::BeforeParentheses,
            b"function" if follows_semicolon || follows_block => Introducer::Function,
            b"if" | b"while" | b"for" | b"switch" | b"catch" => Introducer::BeforeParentheses,
            b"else" | b"finally" => Introducer::BeforeBody,
            _ => Introducer::None,
        }
    }

    fn word(&mut self, introducer: Introducer) {
        let word = self.name();
        if self.previous == PreviousToken::Dot {
            self.previous = PreviousToken::Operand;
            return;
        }
        let continues_statement = matches!(
            word,
            b"else"
                | b"catch"
                | b"finally"
                | b"in"
                | b"of"
                | b"instanceof"
                | b"as"
                | b"satisfies"
                | b"extends"
        );
        let of = self.of();
        self.introducer = self.introducer_after(word, introducer);
        self.start_operand(continues_statement);
        self.header = matches!(word, b"if" | b"while" | b"for" | b"with");
        match word {
            b"if" | b"else" | b"while" | b"for" | b"do" | b"with" => {
                self.count_head();
                self.previous = PreviousToken::Operator;
            }
            b"case" | b"default" => {
                self.level().in_case = true;
                self.previous = PreviousToken::Operator;
            }
            b"await" | b"yield" if self.may_be_script => {
                self.count_operator();
                self.previous = PreviousToken::Either;
            }
            b"typeof" | b"void" | b"delete" | b"new" | b"in" | b"instanceof" | b"await"
            | b"yield" | b"extends" => {
                self.count_operator();
                self.previous = PreviousToken::Operator;
            }
            b"return" | b"throw" => self.previous = PreviousToken::Operator,
            b"of" => {
                self.count_operator();
                self.previous = of;
            }
            b"as" | b"satisfies" | b"keyof" | b"infer" | b"readonly" | b"unique" | b"is"
            | b"asserts" => {
                self.count_operator();
                self.previous = PreviousToken::Operand;
            }
            _ => self.previous = PreviousToken::Operand,
        }
    }

    /// Classifies `of`: an operator after a loop variable, otherwise a name.
    fn of(&self) -> PreviousToken {
        match self.previous {
            PreviousToken::Operand | PreviousToken::Block if self.newline => PreviousToken::Either,
            PreviousToken::Operand | PreviousToken::Block => PreviousToken::Operator,
            _ => PreviousToken::Operand,
        }
    }

    fn slash(&mut self) -> bool {
        match self.previous {
            PreviousToken::Block | PreviousToken::Either => return false,
            PreviousToken::Operand | PreviousToken::Dot => {
                self.at += 1;
                self.operator();
            }
            PreviousToken::Operator | PreviousToken::Statement => {
                self.start_operand(false);
                self.regular_expression();
            }
        }
        self.newline = false;
        true
    }

    fn regular_expression(&mut self) {
        self.at += 1;
        let mut in_class = false;
        while self.at < self.bytes.len() && !matches!(self.bytes[self.at], b'\n' | b'\r') {
            let byte = self.bytes[self.at];
            self.at += if byte == b'\\' { 2 } else { 1 };
            match byte {
                b'[' => in_class = true,
                b']' => in_class = false,
                b'/' if !in_class => break,
                _ => {}
            }
        }
        while is_name(self.peek(0)) && self.at < self.bytes.len() {
            self.at += 1;
        }
        self.previous = PreviousToken::Operand;
    }

    fn operator(&mut self) {
        self.level().ended = false;
        self.count_operator();
        self.previous = PreviousToken::Operator;
    }

    fn punctuation(&mut self, introducer: Introducer) {
        let byte = self.peek(0);
        self.at += 1;
        match byte {
            b'(' | b'[' => {
                self.opening(byte);
                self.level().precedes_body =
                    byte == b'(' && introducer == Introducer::BeforeParentheses;
            }
            b'{' => {
                self.start_operand(false);
                self.open(match introducer {
                    Introducer::BeforeBody => Bracket::Body,
                    _ => Bracket::Other,
                });
                self.previous = PreviousToken::Operator;
            }
            b')' | b']' => {
                let closed = self.close();
                let is_header = closed == Some(Bracket::Round { is_header: true });
                self.previous = if is_header {
                    PreviousToken::Operator
                } else {
                    PreviousToken::Operand
                };
            }
            b'}' => match self.close() {
                Some(Bracket::Template) => self.template_text(),
                Some(Bracket::Body) => self.previous = PreviousToken::Statement,
                _ => self.previous = PreviousToken::Block,
            },
            b',' => {
                self.end_expression();
                self.previous = PreviousToken::Operator;
            }
            b';' => {
                self.level().ended = true;
                self.previous = PreviousToken::Operator;
            }
            b':' => {
                if !std::mem::take(&mut self.level().in_case) {
                    self.count_operator();
                }
                self.previous = PreviousToken::Operator;
            }
            b'+' | b'-' => self.plus_or_minus(byte),
            b'!' => self.exclamation(),
            b'.' => self.dot(),
            _ => {
                while matches!(
                    self.peek(0),
                    b'=' | b'&' | b'|' | b'*' | b'<' | b'>' | b'?' | b'^' | b'%'
                ) && byte != b'~'
                {
                    self.at += 1;
                }
                self.operator();
            }
        }
    }

    fn opening(&mut self, byte: u8) {
        let is_header = std::mem::take(&mut self.header) && byte == b'(';
        if matches!(self.previous, PreviousToken::Operand | PreviousToken::Block) {
            self.count_operator();
        } else {
            self.start_operand(false);
        }
        self.open(if byte == b'(' {
            Bracket::Round { is_header }
        } else {
            Bracket::Other
        });
        self.previous = PreviousToken::Operator;
    }

    fn plus_or_minus(&mut self, byte: u8) {
        let is_step = self.peek(0) == byte;
        self.at += usize::from(is_step);
        let is_postfix = is_step && self.previous == PreviousToken::Operand && !self.newline;
        let may_be_postfix = is_step && self.previous == PreviousToken::Either;
        self.operator();
        if is_postfix {
            self.previous = PreviousToken::Operand;
        } else if may_be_postfix {
            self.previous = PreviousToken::Either;
        }
    }

    fn exclamation(&mut self) {
        let is_postfix =
            self.previous == PreviousToken::Operand && !self.newline && self.peek(0) != b'=';
        while self.peek(0) == b'=' {
            self.at += 1;
        }
        self.operator();
        if is_postfix {
            self.previous = PreviousToken::Operand;
        }
    }

    fn dot(&mut self) {
        if self.peek(0) == b'.' && self.peek(1) == b'.' {
            self.at += 2;
            self.previous = PreviousToken::Operator;
            return;
        }
        self.operator();
        self.previous = PreviousToken::Dot;
    }
}

fn is_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric()
        || matches!(byte, b'_' | b'$' | b'\\' | b'#' | b'@')
        || byte >= 0x80
}
