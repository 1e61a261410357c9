//! Prints how to fix instances that cannot migrate, for `deploy`, `rollback` and `check --against`.

use crate::output;

/// The maximum length of a source line, in characters.
const LINE_CHARS_MAX: usize = 100;

/// Prints each distinct suggested fix once, with the first script line that needs it. Items are (location, line, fix).
/// `command` accepts all risks.
pub(in crate::commands) fn remedies<'a>(
    waits: impl Iterator<Item = (&'a str, &'a str, &'a str)>,
    command: Option<String>,
) {
    let mut printed: Vec<&str> = Vec::new();
    for (at, text, remedy) in waits {
        if !printed.contains(&remedy) {
            let text = output::shortened(text, LINE_CHARS_MAX);
            eprintln!("{at}  {text}\n  {remedy}");
            printed.push(remedy);
        }
    }
    if let Some(command) = command {
        eprintln!("to proceed: {command}");
    } else if printed
        .iter()
        .any(|remedy| remedy.contains("--") && !remedy.contains("troupe deploy"))
    {
        eprintln!("these flags belong to `troupe deploy --migrate`");
    }
}

/// Returns the command line `arguments` as a migration of `worker` that also accepts `risks`.
pub(super) fn accepting(arguments: &[String], worker: &str, risks: &[&str]) -> String {
    let has = |word: &str| arguments.iter().any(|argument| argument == word);
    let mut words = vec!["troupe"];
    let is_rollback = arguments.first().is_some_and(|it| it == "rollback") && !has("--dry-run");
    match arguments.first().map(String::as_str) {
        // A second rollback would go back another deploy.
        _ if is_rollback && names_worker(&arguments[1..]) => words.push("migrate"),
        _ if is_rollback => words.extend(["migrate", worker]),
        Some(command @ ("deploy" | "migrate" | "rollback")) => words.push(command),
        _ => {
            return format!(
                "troupe migrate {quoted_worker} --accept {}",
                risks.join(","),
                quoted_worker = output::shell_word(worker)
            );
        }
    }
    let mut rest = arguments[1..].iter();
    let mut risks = risks.to_vec();
    while let Some(argument) = rest.next() {
        let (flag, value) = argument
            .split_once('=')
            .map_or((argument.as_str(), None), |(flag, value)| {
                (flag, Some(value))
            });
        let mut value = || {
            value
                .or_else(|| rest.next().map(String::as_str))
                .unwrap_or_default()
        };
        match flag {
            "--dry-run" | "--migrate" => {}
            "--to" | "--project" | "--idempotency-key" if is_rollback => {
                value();
            }
            "--accept" => risks.extend(value().split(',')),
            "--token" => words.extend([flag, if value().is_empty() { "" } else { "TOKEN" }]),
            _ => words.push(argument),
        }
    }
    words.extend((words[1] == "deploy").then_some("--migrate"));
    risks.sort_unstable();
    risks.dedup();
    let words: Vec<String> = words.into_iter().map(output::shell_word).collect();
    format!("{} --accept {}", words.join(" "), risks.join(","))
}

/// Returns whether the arguments of a rollback have a word that is not the value of an option.
fn names_worker(arguments: &[String]) -> bool {
    let mut is_value = false;
    for word in arguments {
        if !is_value && !word.starts_with('-') {
            return true;
        }
        let is_option = word.starts_with("--") || word.len() == 2;
        is_value = !is_value && is_option && !word.contains('=') && word != "--restart";
    }
    false
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_command_that_proceeds_keeps_the_cluster_and_earlier_flags() {
        for (typed, expected) in [
            (
                "deploy a&b.ts --dry-run --url u --accept=lost",
                "deploy 'a&b.ts' --url u --migrate --accept lost,order",
            ),
            (
                "rollback Order --token secret",
                "migrate Order --token TOKEN --accept order",
            ),
            ("rollback Order --dry-run", "rollback Order --accept order"),
            (
                "rollback --to 3 --url u",
                "migrate Order --url u --accept order",
            ),
            ("dev a.ts", "migrate Order --accept order"),
        ] {
            let arguments: Vec<String> = typed.split(' ').map(str::to_owned).collect();
            assert_eq!(
                super::accepting(&arguments, "Order", &["order"]),
                format!("troupe {expected}")
            );
        }
    }
}
