//! Generates the reference of commands from their definitions, and checks the examples in their help.

use std::fmt::Write;

use clap::{Arg, Args, Command, CommandFactory};

use super::{cell, check_page};
use crate::arguments::overview::GROUPS;
use crate::arguments::{Arguments, ClientArguments};

fn shared_options() -> Command {
    let mut shared = ClientArguments::augment_args(Command::new("shared")).disable_help_flag(true);
    shared.build();
    shared
}

fn syntax(argument: &Arg) -> String {
    let mut words = Vec::from_iter(argument.get_long().map(|long| format!("--{long}")));
    if argument.get_action().takes_values() {
        let names = argument.get_value_names().unwrap_or_default();
        words.extend(names.iter().map(ToString::to_string));
    }
    words.join(" ")
}

fn description(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help());
    let mut sentences = Vec::from_iter(help.map(ToString::to_string));
    if argument.get_action().takes_values() {
        for value in argument
            .get_possible_values()
            .iter()
            .filter(|it| !it.is_hide_set())
        {
            if let Some(help) = value.get_help() {
                sentences.push(format!("`{}`: {help}", value.get_name()));
            }
        }
        let values = argument.get_possible_values();
        if !values.is_empty() && values.iter().all(|it| it.get_help().is_none()) {
            let names = Vec::from_iter(values.iter().map(|it| format!("`{}`", it.get_name())));
            sentences.push(format!("One of {}", names.join(", ")));
        }
        for default in argument.get_default_values() {
            sentences.push(format!("Default: `{}`", default.display()));
        }
    }
    sentences.extend(
        argument
            .get_env()
            .map(|name| format!("Variable: `{}`", name.display())),
    );
    let sentences = Vec::from_iter(sentences.iter().map(|it| it.trim_end_matches('.')));
    cell(&sentences.join(". "))
}

fn write_table<'a>(page: &mut String, arguments: impl Iterator<Item = &'a Arg>) {
    for (position, argument) in arguments.enumerate() {
        if position == 0 {
            page.push_str("\n| Argument | Description |\n| --- | --- |\n");
        }
        writeln!(
            page,
            "| {} | {} |",
            cell(&format!("`{}`", syntax(argument))),
            description(argument)
        )
        .unwrap();
    }
}

fn closing_text(command: &Command) -> String {
    let text = command.get_after_long_help().or(command.get_after_help());
    text.map(ToString::to_string).unwrap_or_default()
}

/// Indented lines, such as examples, become a code block.
fn write_closing_text(page: &mut String, command: &Command) {
    let mut was_indented = false;
    for line in closing_text(command).lines().filter(|it| !it.is_empty()) {
        let is_indented = line.starts_with("  ");
        if !(is_indented && was_indented) {
            page.push('\n');
        }
        let text = if is_indented {
            format!("  {line}")
        } else {
            cell(line)
        };
        writeln!(page, "{text}").unwrap();
        was_indented = is_indented;
    }
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

fn write_command(page: &mut String, path: &str, command: &Command, shared: &Command) {
    let about = command
        .get_long_about()
        .or(command.get_about())
        .unwrap()
        .to_string();
    writeln!(
        page,
        "\n### {path}\n\n{}.",
        cell(about.trim_end_matches('.'))
    )
    .unwrap();
    if path == "troupe node" {
        page.push_str("\nIts flags are listed under [Settings](settings.md).\n");
        return;
    }
    let is_shared = |argument: &Arg| {
        shared
            .get_arguments()
            .any(|it| it.get_id() == argument.get_id() && it.get_help() == argument.get_help())
    };
    let arguments = command.get_arguments();
    write_table(
        page,
        arguments.filter(|it| !it.is_hide_set() && it.get_id() != "help" && !is_shared(it)),
    );
    write_closing_text(page, command);
    for subcommand in subcommands(command) {
        write_command(
            page,
            &format!("{path} {}", subcommand.get_name()),
            subcommand,
            shared,
        );
    }
}

#[test]
fn the_manual_lists_every_command() {
    let mut all = Arguments::command();
    all.build();
    let shared = shared_options();
    let mut page =
        "\n## Shared options\n\nEvery command that connects to a cluster has these options.\n"
            .to_owned();
    write_table(&mut page, shared.get_arguments());
    for (heading, names) in GROUPS {
        writeln!(page, "\n## {heading}").unwrap();
        for name in names.split(' ') {
            write_command(
                &mut page,
                &format!("troupe {name}"),
                all.find_subcommand(name).unwrap(),
                &shared,
            );
        }
    }
    check_page("commands.md", &page);
}

/// Splits a command line at spaces outside single quotes.
fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (position, part) in line.split('\'').enumerate() {
        if position % 2 == 0 {
            words.extend(part.split_whitespace());
        } else {
            words.push(part);
        }
    }
    words
}

#[test]
fn the_examples_in_the_help_are_valid() {
    let mut count = 0;
    for command in subcommands(&Arguments::command()) {
        for line in closing_text(command)
            .lines()
            .filter(|it| it.starts_with("  troupe "))
        {
            // A comment follows two spaces.
            let example = line.trim().split("  ").next().unwrap();
            let example = example.split(" | ").next().unwrap();
            let parsed = Arguments::command().try_get_matches_from(words(example));
            assert!(parsed.is_ok(), "{example}\n{}", parsed.unwrap_err());
            count += 1;
        }
    }
    assert!(count > 0);
}
