//! Collects the diagnostics of `troupe check` and prints them as text or JSON.
//!
//! A diagnostic in a file that several scripts import is reported once.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use vm::source::Lookup as _;
use vm::source::Span;
use vm::{Diagnostic, Program, Severity, Sources};

use crate::output;

/// Errors and lints, grouped by script.
#[derive(Default)]
pub(super) struct DiagnosticReport {
    groups: Vec<(Sources, Vec<Diagnostic>)>,
    known: BTreeSet<(String, u32, String)>,
    /// Recommendations, which count neither as errors nor as lints.
    pub(super) notes: BTreeSet<String>,
}

impl DiagnosticReport {
    /// Adds the diagnostics of one script, skipping duplicates.
    pub(super) fn add(&mut self, sources: &Sources, diagnostics: Vec<Diagnostic>) {
        let mut new = Vec::with_capacity(diagnostics.len());
        for diagnostic in diagnostics {
            let Some((source, base)) = sources.file_at(diagnostic.span.start) else {
                continue;
            };
            let location = diagnostic.span.start - base;
            let message = diagnostic.message.clone();
            if self.known.insert((source.name.clone(), location, message)) {
                new.push(diagnostic);
            }
        }
        self.groups.push((sources.clone(), new));
    }

    fn all(&self) -> impl Iterator<Item = (&Sources, &Diagnostic)> {
        let groups = self.groups.iter();
        groups.flat_map(|(sources, all)| all.iter().map(move |one| (sources, one)))
    }

    pub(super) fn errors(&self) -> usize {
        let is_error = |(_, one): &(&Sources, &Diagnostic)| one.severity == Severity::Error;
        self.all().filter(is_error).count()
    }

    pub(super) fn lints(&self) -> usize {
        self.all().count() - self.errors()
    }

    /// Returns the sources and diagnostics of each script.
    pub(super) fn groups(&self) -> impl Iterator<Item = (&Sources, &[Diagnostic])> {
        let groups = self.groups.iter();
        groups.map(|(sources, all)| (sources, all.as_slice()))
    }

    pub(super) fn print(&self) {
        for (sources, diagnostic) in self.all() {
            output::styled_note(&format!(
                "{}\n",
                diagnostic.render(sources, output::colours())
            ));
        }
        for note in &self.notes {
            eprintln!("note: {note}");
        }
    }

    /// Returns the JSON report. Lines and columns start at 1; columns count characters and offsets count bytes.
    pub(super) fn to_json(&self, programs: &[Program]) -> Value {
        let diagnostics: Vec<Value> = self
            .all()
            .map(|(sources, diagnostic)| diagnostic_json(sources, diagnostic))
            .collect();
        let workers = programs.iter().flat_map(Program::workers);
        let workers: Vec<&str> = workers.map(vm::WorkerDefinition::present_name).collect();
        json!({
            "errors": self.errors(),
            "lints": self.lints(),
            "workers": workers,
            "diagnostics": diagnostics,
            "notes": self.notes,
        })
    }
}

fn diagnostic_json(sources: &Sources, diagnostic: &Diagnostic) -> Value {
    let severity = match diagnostic.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
    };
    let related: Vec<Value> = diagnostic
        .related
        .iter()
        .map(|(span, label)| location(sources, *span, "label", label))
        .collect();
    let fix = diagnostic.fix.as_ref().map(|fix| {
        let edits = fix.edits.iter();
        let edits: Vec<Value> = edits
            .map(|(span, text)| location(sources, *span, "text", text))
            .collect();
        json!({ "title": fix.title, "edits": edits })
    });
    let mut value = location(sources, diagnostic.span, "message", &diagnostic.message);
    if let Some(fields) = value.as_object_mut() {
        fields.insert("severity".to_owned(), json!(severity));
        fields.insert("code".to_owned(), json!(diagnostic.code.code));
        fields.insert("label".to_owned(), json!(diagnostic.label));
        fields.insert("notes".to_owned(), json!(diagnostic.notes));
        fields.insert("hint".to_owned(), json!(diagnostic.hint));
        fields.insert("related".to_owned(), json!(related));
        fields.insert("fix".to_owned(), json!(fix));
    }
    value
}

/// Returns the location of `span` as a JSON object, with `text` in the field `name`.
fn location(sources: &Sources, span: Span, name: &str, text: &str) -> Value {
    let found = sources.file_at(span.start);
    let Some((source, base)) = found else {
        return json!({ name: text });
    };
    let position = |offset: u32| {
        let position = source.position(offset - base);
        json!({ "line": position.line, "column": position.column, "offset": offset - base })
    };
    json!({
        "file": source.name,
        "start": position(span.start),
        "end": position(span.end.max(span.start)),
        name: text,
    })
}
