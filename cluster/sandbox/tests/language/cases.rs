//! Parses the Markdown pages in `tests/lang`, which contain the test cases of the script language.
//!
//! A case starts with a heading; a heading without a script is only a section. A fenced block starts with three
//! backticks at the start of a line. Everything else is prose.

use std::collections::BTreeMap;

#[derive(Clone, Debug)]
pub(crate) struct Block {
    /// The word after the backticks.
    pub(crate) language: String,
    /// The path after the language, if the block is an additional file.
    pub(crate) path: Option<String>,
    /// The content, with a newline after every line.
    pub(crate) body: String,
}

pub(crate) struct Document {
    pub(crate) blocks: Vec<Block>,
    pub(crate) cases: Vec<Case>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Case {
    pub(crate) title: String,
    pub(crate) script: Option<Block>,
    /// Additional files by path.
    pub(crate) files: BTreeMap<String, String>,
    /// The rules of `docs/reference/language.md` that the case covers, from a line such as `Rules: L1.2, L3.4`.
    pub(crate) rules: Vec<String>,
    /// The content of the case's `messages` block: the input messages, one per line.
    pub(crate) messages: String,
    run: String,
    /// Expectation blocks with their indexes among the page's blocks.
    pub(crate) expectations: Vec<(usize, Block)>,
}

impl Document {
    pub(crate) fn parse(text: &str) -> Document {
        let mut document = Document {
            blocks: Vec::new(),
            cases: Vec::new(),
        };
        let mut open: Option<Block> = None;
        for line in text.lines() {
            match (&mut open, line.strip_prefix("```")) {
                (None, Some(language)) => {
                    let mut words = language.split_whitespace().map(str::to_owned);
                    open = Some(Block {
                        language: words.next().unwrap_or_default(),
                        path: words.next(),
                        body: String::new(),
                    });
                }
                (Some(_), Some("")) => document.blocks.extend(open.take()),
                (Some(block), _) => {
                    block.body.push_str(line);
                    block.body.push('\n');
                    continue;
                }
                (None, None) if line.starts_with('#') => {
                    let title = line.trim_start_matches('#').trim().to_owned();
                    document.cases.push(Case {
                        title,
                        ..Case::default()
                    });
                    continue;
                }
                (None, None) => {
                    document.add_rules(line);
                    continue;
                }
            }
            if open.is_none() {
                document.add_last_block();
            }
        }
        document.cases.retain(|case| case.script.is_some());
        document
    }

    fn add_rules(&mut self, line: &str) {
        if let (Some(case), Some(rules)) = (self.cases.last_mut(), line.strip_prefix("Rules: ")) {
            case.rules.extend(rules.split(", ").map(str::to_owned));
        }
    }

    fn add_last_block(&mut self) {
        let at = self.blocks.len() - 1;
        let block = self.blocks[at].clone();
        let Some(case) = self.cases.last_mut() else {
            return;
        };
        if let Some(path) = block.path {
            case.files.insert(path, block.body);
            return;
        }
        match block.language.as_str() {
            "js" | "ts" => case.script = Some(block),
            "messages" => case.messages = block.body,
            "run" => case.run = block.body,
            _ if is_expectation(&block) => case.expectations.push((at, block)),
            _ => {}
        }
    }
}

impl Case {
    /// Returns the script's file name: the first alphanumeric word of the title.
    pub(crate) fn file_name(&self) -> String {
        let word = self
            .title
            .split(|character: char| !character.is_ascii_alphanumeric())
            .find(|word| !word.is_empty());
        word.unwrap_or("case").to_lowercase()
    }

    /// Returns the name of the script's file, and all files by path.
    pub(crate) fn sources(&self) -> (String, BTreeMap<String, String>) {
        let script = self.script.as_ref().expect("every case has a script");
        let entry = format!("{}.{}", self.file_name(), script.language);
        let mut files = self.files.clone();
        files.insert(entry.clone(), script.body.clone());
        (entry, files)
    }

    /// Returns the flags of the run, written one per line as `--name value`.
    pub(crate) fn flags(&self) -> Vec<(String, String)> {
        let split = |line: &str| {
            let (flag, value) = line.trim().split_once(' ').unwrap_or((line.trim(), ""));
            (flag.to_owned(), value.trim().to_owned())
        };
        self.run
            .lines()
            .filter(|line| !line.trim().is_empty())
            .map(split)
            .collect()
    }
}

fn is_expectation(block: &Block) -> bool {
    matches!(
        block.language.as_str(),
        "output" | "error" | "lints" | "ops"
    )
}
