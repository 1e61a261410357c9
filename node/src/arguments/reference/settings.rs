//! Generates the reference of settings from the fields of `Config`, their defaults, and the flags of `troupe node`.

use std::fmt::Write;

use clap::{Arg, CommandFactory};
use server::config::Config;

use super::{cell, check_page};
use crate::arguments::Arguments;

const SOURCE: &str = include_str!("../../../server/src/config/mod.rs");

struct Setting {
    name: &'static str,
    description: String,
}

/// Reads the fields that a file can set, with their documentation.
fn settings() -> Vec<Setting> {
    let (_, fields) = SOURCE.split_once("pub struct Config {\n").unwrap();
    let (fields, _) = fields.split_once("\n}\n").unwrap();
    let mut settings = Vec::new();
    let mut comment = Vec::new();
    let mut is_skipped = false;
    for line in fields.lines().map(str::trim) {
        comment.extend(line.strip_prefix("/// "));
        is_skipped |= line == "#[serde(skip)]";
        let Some((name, _)) = line.strip_prefix("pub ").and_then(|it| it.split_once(':')) else {
            continue;
        };
        let description = cell(&std::mem::take(&mut comment).join(" "));
        if !std::mem::take(&mut is_skipped) {
            settings.push(Setting { name, description });
        }
    }
    settings
}

fn flag_and_variable(argument: &Arg) -> String {
    let variable = argument
        .get_env()
        .map(|name| format!("`{}`", name.display()));
    format!(
        "`--{}` | {}",
        argument.get_long().unwrap(),
        variable.unwrap_or_default()
    )
}

#[test]
fn the_manual_lists_every_setting() {
    let all = Arguments::command();
    let mut flags = Vec::from_iter(all.find_subcommand("node").unwrap().get_arguments());
    let mut defaults = toml::Table::try_from(Config::default()).unwrap();
    // It is the name of this machine.
    defaults.remove("name");

    let mut general = "\n## General settings\n\n| Setting | Flag | Variable | Default | Description |\n| --- | --- | --- | --- | --- |\n".to_owned();
    let mut in_file = "\n## Resource limits\n\nThese can be set only in the file.\n\n| Setting | Default | Description |\n| --- | --- | --- |\n".to_owned();
    for Setting { name, description } in settings() {
        let default = defaults
            .remove(name)
            .map(|value| format!("`{value}`"))
            .unwrap_or_default();
        let long = name.replace('_', "-");
        if let Some(position) = flags.iter().position(|it| it.get_long() == Some(&long)) {
            let flag = flag_and_variable(flags.remove(position));
            writeln!(general, "| `{name}` | {flag} | {default} | {description} |").unwrap();
        } else {
            writeln!(in_file, "| `{name}` | {default} | {description} |").unwrap();
        }
    }
    assert!(
        defaults.is_empty(),
        "these have no documented field: {defaults:?}"
    );

    let mut others =
        "\n## Other flags\n\n| Flag | Variable | Description |\n| --- | --- | --- |\n".to_owned();
    for flag in flags.into_iter().filter(|it| !it.is_hide_set()) {
        let help = cell(&flag.get_help().unwrap().to_string());
        writeln!(others, "| {} | {help} |", flag_and_variable(flag)).unwrap();
    }
    check_page("settings.md", &format!("{general}{in_file}{others}"));
}
