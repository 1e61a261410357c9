//! Finds `"use edition N";`, and the strings that were probably meant as that directive.
//!
//! JavaScript ignores a string that is a statement, so a mistake in the directive would otherwise select the wrong
//! edition without any message.

use oxc_ast::ast::{Directive, Expression, ExpressionStatement, Program};
use oxc_ast_visit::{Visit, walk};
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;
use vm::{Edition, codes};

/// The length in bytes above which a string is not taken for a misspelt directive.
const LENGTH_MAX: usize = 32;

/// A string statement that resembles the edition directive.
pub(crate) struct EditionDirective {
    text: String,
    pub(crate) span: Span,
    is_in_prologue: bool,
}

impl EditionDirective {
    /// Returns the edition that the directive names.
    pub(crate) fn edition(&self) -> Result<Edition, Box<Diagnostic>> {
        let latest = Edition::LATEST.number();
        let error = |message: &str, hint: &str| {
            Box::new(Diagnostic::error(codes::BAD_EDITION, self.span, message).with_hint(hint))
        };
        let number = self.text.strip_prefix("use edition ");
        let Some(number) = number.and_then(|number| number.parse().ok()) else {
            let hint = format!("write it as `\"use edition {latest}\";`");
            return Err(error("malformed edition directive", &hint));
        };
        if !self.is_in_prologue {
            let hint = "make it the first statement of the file, before the imports, in single or double quotes";
            return Err(error("the edition directive has no effect here", hint));
        }
        Edition::from_number(number).ok_or_else(|| {
            let hint = format!("this version of Troupe supports editions 1 to {latest}");
            error(&format!("unknown edition {number}"), &hint)
        })
    }
}

/// Returns the directives of a file. In a package, only those at the top are examined.
pub(super) fn edition_directives(program: &Program<'_>, is_package: bool) -> Vec<EditionDirective> {
    let mut search = Search(Vec::new());
    for directive in &program.directives {
        search.add(&directive.expression.value, directive.span, true);
    }
    if !is_package {
        search.visit_statements(&program.body);
    }
    search.0
}

struct Search(Vec<EditionDirective>);

impl Search {
    fn add(&mut self, text: &str, span: oxc_span::Span, is_in_prologue: bool) {
        if text.len() > LENGTH_MAX {
            return;
        }
        let mut letters = text.to_ascii_lowercase();
        letters.retain(|character| character.is_ascii_alphabetic());
        let is_similar = matches!(
            letters.as_str(),
            "edition" | "useedition" | "usetroupeedition"
        ) || closest(&letters, ["useedition"].into_iter()).is_some();
        if is_similar {
            self.0.push(EditionDirective {
                text: text.to_owned(),
                span: span.into(),
                is_in_prologue,
            });
        }
    }
}

impl<'a> Visit<'a> for Search {
    fn visit_directive(&mut self, directive: &Directive<'a>) {
        self.add(&directive.expression.value, directive.span, false);
    }

    fn visit_expression_statement(&mut self, statement: &ExpressionStatement<'a>) {
        match &statement.expression {
            Expression::StringLiteral(text) => self.add(&text.value, statement.span, false),
            Expression::TemplateLiteral(template) => {
                if let Some(text) = template.single_quasi() {
                    self.add(&text, statement.span, false);
                }
            }
            _ => walk::walk_expression_statement(self, statement),
        }
    }
}
