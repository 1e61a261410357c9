//! Prints a builder module as a script, one command per line so that diagnostics point to useful locations.
//!
//! Variables are numbered in creation order. Unused trailing parameters are omitted.

use std::collections::BTreeSet;
use std::fmt::{Display, Formatter};
use std::rc::Rc;

use serde_json::Value;
use vm::text::number::number_to_text;

use super::command::{Argument, Command, Name};
use super::expression::{Expr, Node, Part};
use super::module::{Member, Module};
use super::names::{is_identifier, is_worker_name};
use super::operand::{Kind, Operand};
use super::reactive::Reactive;
use super::worker::Act;

/// Operator precedences. An expression is parenthesized inside one of higher precedence.
const ARROW: u8 = 20;
const CONDITIONAL: u8 = 30;
const UNARY: u8 = 150;
const MEMBER: u8 = 180;
const PRIMARY: u8 = 200;

/// Tracks the variables and helpers used by the worker being printed.
#[derive(Default)]
struct Printer {
    used: BTreeSet<u32>,
    helpers: BTreeSet<&'static str>,
    uses_self: bool,
    locals: Vec<*const Node>,
}

impl Module {
    /// Returns the JavaScript source that is generated and compiled for this module.
    pub fn script(&self) -> String {
        module(self)
    }
}

fn module(module: &Module) -> String {
    let members = module.members.iter().map(|member| match member {
        Member::Worker(act) => format!("export const {} = {};\n", act.name, worker(act)),
        Member::Child(act) => format!("const {} = {};\n", act.name, worker(act)),
        Member::Reactive(function) => {
            format!("export const {} = {};\n", function.name, reactive(function))
        }
    });
    members.collect::<Vec<_>>().join("\n")
}

fn reactive(function: &Reactive) -> String {
    let mut printer = Printer::default();
    let body = printer.body(&function.body);
    let last = function
        .parameters
        .iter()
        .rposition(|number| printer.used.contains(number));
    let used = &function.parameters[..last.map_or(0, |at| at + 1)];
    let parameters: String = used.iter().map(|number| format!(", v{number}")).collect();
    format!("reactive((get{parameters}) =>\n  {body})")
}

fn worker(act: &Act) -> String {
    let mut printer = Printer::default();
    let body = printer.command(&act.body, 1);
    let helpers: Vec<&str> = printer.helpers.iter().copied().collect();
    let parameters = match (helpers.is_empty(), printer.uses_self) {
        (false, _) => format!("(self, {{ {} }})", helpers.join(", ")),
        (true, true) => "self".to_owned(),
        (true, false) => "()".to_owned(),
    };
    let options = printer.options(&act.options, 0);
    format!("act({parameters} =>\n  {body}{options})")
}

impl Printer {
    fn command(&mut self, command: &Command, depth: usize) -> String {
        let name = match &command.name {
            Name::Global(name) => (*name).to_owned(),
            Name::Helper(name) => {
                self.helpers.insert(name);
                (*name).to_owned()
            }
            Name::Jump(number, "done") => {
                self.used.insert(*number);
                "done".to_owned()
            }
            Name::Jump(number, method) => {
                self.used.insert(*number);
                format!("v{number}.{method}")
            }
        };
        let arguments = command.arguments.iter();
        let arguments: Vec<String> = arguments
            .map(|argument| self.argument(argument, depth))
            .collect();
        let options = self.options(&command.options, depth);
        format!("{name}({}{options})", arguments.join(", "))
    }

    /// Prints the options as a trailing argument, if there are any.
    fn options(&mut self, options: &[(&'static str, Argument)], depth: usize) -> String {
        if options.is_empty() {
            return String::new();
        }
        let each = options
            .iter()
            .map(|(name, value)| format!("{name}: {}", self.argument(value, depth)));
        format!(", {{ {} }}", each.collect::<Vec<_>>().join(", "))
    }

    fn argument(&mut self, argument: &Argument, depth: usize) -> String {
        match argument {
            Argument::Operand(operand) => self.operand(operand),
            Argument::Command(command) => self.command(command, depth),
            Argument::Continuation(number, command) => {
                let body = self.command(command, depth + 1);
                let parameter = self.parameters(&[*number]);
                format!("{parameter} =>\n{}{body}", "  ".repeat(depth + 1))
            }
            Argument::Function(parameters, body) => self.function(parameters, body),
            Argument::ComputedFunction(refs, outer, inner, body) => {
                let inner = self.function(inner, body);
                let (refs, outer) = (self.operands(refs), self.parameters(outer));
                format!("computeState([{refs}], {outer} => {inner})")
            }
            Argument::Body(done, commands) => {
                let list = self.commands(commands, depth);
                let parameter = match done.filter(|number| self.used.contains(number)) {
                    Some(_) => "({ done })",
                    None => "()",
                };
                format!("{parameter} => {list}")
            }
            Argument::Branches(commands) => self.commands(commands, depth),
            Argument::Worker(name) => name.clone(),
        }
    }

    fn commands(&mut self, commands: &[Command], depth: usize) -> String {
        let margin = "  ".repeat(depth + 1);
        let lines = commands
            .iter()
            .map(|command| format!("{margin}{},\n", self.command(command, depth + 1)));
        format!("[\n{}{}]", lines.collect::<String>(), "  ".repeat(depth))
    }

    /// Prints a parameter list, omitting unused trailing ones. Call it after printing the body, which records uses.
    fn parameters(&self, numbers: &[u32]) -> String {
        let last = numbers
            .iter()
            .rposition(|number| self.used.contains(number));
        let kept = &numbers[..last.map_or(0, |at| at + 1)];
        let names: Vec<String> = kept.iter().map(|number| format!("v{number}")).collect();
        match names.as_slice() {
            [one] => one.clone(),
            several => format!("({})", several.join(", ")),
        }
    }

    fn function(&mut self, parameters: &[u32], body: &Expr) -> String {
        let body = self.body(body);
        format!("{} => {body}", self.parameters(parameters))
    }

    /// Prints a function body. An object is parenthesized so that it does not parse as a block.
    fn body(&mut self, body: &Expr) -> String {
        let text = self.expression(body, ARROW);
        if text.starts_with('{') {
            format!("({text})")
        } else {
            text
        }
    }

    /// Returns the name of a callback parameter.
    fn local(&mut self, parameter: &Expr) -> String {
        let own = Rc::as_ptr(&parameter.0);
        let known = self.locals.iter().position(|known| *known == own);
        let at = known.unwrap_or_else(|| {
            self.locals.push(own);
            self.locals.len() - 1
        });
        format!("p{}", at + 1)
    }

    fn operands(&mut self, operands: &[Operand]) -> String {
        let each: Vec<String> = operands
            .iter()
            .map(|operand| self.operand(operand))
            .collect();
        each.join(", ")
    }

    fn operand(&mut self, operand: &Operand) -> String {
        match &operand.0 {
            Kind::Constant(value) => literal(value),
            Kind::Handle(number) => self.variable(*number),
            Kind::Myself => {
                self.uses_self = true;
                "self".to_owned()
            }
            Kind::Helper(name) => {
                self.helpers.insert(name);
                (*name).to_owned()
            }
            Kind::Service(name) if is_worker_name(name) => name.clone(),
            Kind::Service(name) => format!("worker({})", quoted(name)),
            Kind::Instance(name, key) => format!("worker({}, {})", quoted(name), self.operand(key)),
            Kind::Sender(number) => format!("sender({})", self.variable(*number)),
            Kind::Value(name, arguments) => {
                let function = if is_worker_name(name) {
                    name.clone()
                } else {
                    format!("worker({})", quoted(name))
                };
                format!("{function}({})", self.operands(arguments))
            }
            Kind::StateOf(of, name) => format!("stateOf({}, {})", self.operand(of), quoted(name)),
            Kind::Read(source, parameter, body) => {
                let function = self.function(&[*parameter], body);
                format!("readState({}, {function})", self.operand(source))
            }
            Kind::Compute(sources, parameters, body) => {
                let function = self.function(parameters, body);
                format!("computeState([{}], {function})", self.operands(sources))
            }
            Kind::Object(parts) => {
                let parts = parts
                    .iter()
                    .map(|(name, value)| format!("{}: {}", property(name), self.operand(value)));
                braced(&parts.collect::<Vec<_>>())
            }
            Kind::List(items) => format!("[{}]", self.operands(items)),
        }
    }

    fn variable(&mut self, number: u32) -> String {
        self.used.insert(number);
        format!("v{number}")
    }

    /// Prints an expression in a context of precedence `outer_precedence`.
    fn expression(&mut self, expr: &Expr, outer_precedence: u8) -> String {
        let (text, precedence) = self.bare(expr);
        if precedence < outer_precedence {
            format!("({text})")
        } else {
            text
        }
    }

    fn bare(&mut self, expr: &Expr) -> (String, u8) {
        match &*expr.0 {
            Node::Literal(value) => {
                let negative = value.as_f64().is_some_and(|number| number < 0.0);
                (literal(value), if negative { UNARY } else { PRIMARY })
            }
            Node::Name(name) => ((*name).to_owned(), PRIMARY),
            Node::Variable(number) => (self.variable(*number), PRIMARY),
            Node::Global(name) if name.split('.').all(is_identifier) => (name.clone(), MEMBER),
            // Not a valid built-in name; the compiler will reject it.
            Node::Global(name) => (format!("globalThis[{}]", quoted(name)), MEMBER),
            Node::Field(object, name) => {
                let object = self.member(object);
                let member = if is_identifier(name) {
                    format!(".{name}")
                } else {
                    format!("[{}]", quoted(name))
                };
                (format!("{object}{member}"), MEMBER)
            }
            Node::Item(object, key) => {
                let object = self.member(object);
                (format!("{object}[{}]", self.expression(key, 0)), MEMBER)
            }
            Node::Unary(operator, operand) => (
                format!("{operator}{}", self.expression(operand, UNARY + 1)),
                UNARY,
            ),
            Node::Binary(operator, left, right) => {
                let own = precedence(operator);
                // JavaScript requires parentheses around `&&` or `||` when it is an operand of `??`.
                let left_precedence = if *operator == "??" { own + 2 } else { own };
                let (left, right) = (
                    self.expression(left, left_precedence),
                    self.expression(right, own + 1),
                );
                (format!("{left} {operator} {right}"), own)
            }
            Node::Choose(condition, yes, no) => {
                let condition = self.expression(condition, CONDITIONAL + 1);
                let (yes, no) = (
                    self.expression(yes, CONDITIONAL),
                    self.expression(no, CONDITIONAL),
                );
                (format!("{condition} ? {yes} : {no}"), CONDITIONAL)
            }
            Node::List(items) => (format!("[{}]", self.expressions(items)), PRIMARY),
            Node::Object(parts) => (self.object(parts), PRIMARY),
            Node::Call(function, arguments) => {
                let function = self.member(function);
                (
                    format!("{function}({})", self.expressions(arguments)),
                    MEMBER,
                )
            }
            Node::Local => (self.local(expr), PRIMARY),
            Node::Arrow(parameter, body) => {
                let parameter = self.local(parameter);
                let body = self.body(body);
                (format!("{parameter} => {body}"), ARROW)
            }
        }
    }

    fn object(&mut self, parts: &[Part]) -> String {
        let parts = parts.iter().map(|part| match part {
            Part::Property(name, value) => {
                format!("{}: {}", property(name), self.expression(value, ARROW))
            }
            Part::Spread(value) => format!("...{}", self.expression(value, ARROW)),
        });
        braced(&parts.collect::<Vec<_>>())
    }

    /// Prints the operand of a member access or call. Numbers need parentheses, or the dot would parse as a decimal
    /// point.
    fn member(&mut self, object: &Expr) -> String {
        let wrapped = matches!(
            &*object.0,
            Node::Literal(Value::Number(_)) | Node::Object(_)
        );
        let text = self.expression(object, MEMBER);
        if wrapped { format!("({text})") } else { text }
    }

    fn expressions(&mut self, all: &[Expr]) -> String {
        let each: Vec<String> = all
            .iter()
            .map(|expr| self.expression(expr, ARROW))
            .collect();
        each.join(", ")
    }
}

impl Display for Expr {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&Printer::default().expression(self, 0))
    }
}

fn precedence(operator: &str) -> u8 {
    match operator {
        "??" => 39,
        "||" => 40,
        "&&" => 50,
        "===" | "!==" => 90,
        "<" | "<=" | ">" | ">=" => 100,
        "+" | "-" => 120,
        _ => 130,
    }
}

/// Prints a property name. `__proto__` is an ordinary property only as a computed key.
fn property(name: &str) -> String {
    if name == "__proto__" {
        format!("[{}]", quoted(name))
    } else if is_identifier(name) {
        name.to_owned()
    } else {
        quoted(name)
    }
}

fn braced(parts: &[String]) -> String {
    if parts.is_empty() {
        "{}".to_owned()
    } else {
        format!("{{ {} }}", parts.join(", "))
    }
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

fn literal(value: &Value) -> String {
    match value {
        Value::Number(number) => number_to_text(number.as_f64().unwrap_or(f64::NAN)).to_string(),
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(literal).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(parts) => {
            let parts = parts
                .iter()
                .map(|(name, value)| format!("{}: {}", property(name), literal(value)));
            braced(&parts.collect::<Vec<_>>())
        }
        other => other.to_string(),
    }
}
