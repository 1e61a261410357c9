//! Compiles the sources on standard input, which are JSON, and writes the program to standard output.
//!
//! `record.sh` builds this file as an example of the compiler of release `cb662db7`. It is no part of the workspace.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;

use compiler::modules::FileSet;
use vm::{BuildLimits, Semantics};

/// The entry file, the files by path, and the semantics version.
type Sources = (String, BTreeMap<String, String>, u32);

const PADDED_BYTES_MIN: usize = 4096;

/// Appends spaces to the entry file until the sources have one of a few sizes. The runtime's code then has the same
/// source positions in many programs, so each adds hundreds of bytes to an archive instead of tens of thousands.
fn pad(entry: &str, texts: &mut BTreeMap<String, String>) {
    let compiled = texts.iter().filter(|(path, _)| !path.ends_with(".json"));
    let bytes: usize = compiled.map(|(_, text)| text.len()).sum();
    let padded = bytes.next_power_of_two().max(PADDED_BYTES_MIN);
    if let Some(text) = texts.get_mut(entry) {
        text.push_str(&" ".repeat(padded - bytes));
    }
}

fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    let input = std::io::read_to_string(std::io::stdin())?;
    let (entry, mut texts, semantics): Sources = serde_json::from_str(&input)?;
    pad(&entry, &mut texts);
    let files = FileSet {
        texts,
        semantics: Some(Semantics::new(semantics)),
        ..FileSet::default()
    };
    match compiler::compile_files(&entry, &files, &BuildLimits::default()) {
        Ok(compiled) => {
            std::io::stdout().write_all(&compiled.program.encode())?;
            Ok(ExitCode::SUCCESS)
        }
        Err(rejected) => {
            rejected.rendered(false).for_each(|text| eprint!("{text}"));
            Ok(ExitCode::FAILURE)
        }
    }
}
