//! Generates the manual's references of commands and settings, and checks that its pages are up to date.

mod commands;
mod settings;

const START: &str = "<!-- Generated. Do not edit from here to the end of the page. -->\n";

/// Compares the end of a page in `docs/reference` with `generated`, or replaces it if `TROUPE_UPDATE_CASES` is set.
fn check_page(name: &str, generated: &str) {
    let path = format!("{}/../docs/reference/{name}", env!("CARGO_MANIFEST_DIR"));
    let page = std::fs::read_to_string(&path).unwrap();
    let (introduction, _) = page.split_once(START).unwrap();
    let expected = format!("{introduction}{START}{generated}");
    if std::env::var_os("TROUPE_UPDATE_CASES").is_some() {
        return std::fs::write(path, expected).unwrap();
    }
    assert!(
        page == expected,
        "docs/reference/{name} is out of date; run this test with TROUPE_UPDATE_CASES=1"
    );
}

/// Converts one paragraph of plain text to a line of Markdown that can be a table cell.
fn cell(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut cell = String::new();
    let mut is_code = false;
    for character in line.chars() {
        is_code ^= character == '`';
        if character == '|' || (!is_code && "*<[".contains(character)) {
            cell.push('\\');
        }
        cell.push(character);
    }
    cell
}
