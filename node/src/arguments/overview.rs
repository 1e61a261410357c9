//! The help of `troupe` itself, which lists commands in groups: the everyday ones for `-h`, and all for `--help`.

use std::fmt::Write as _;

use clap::{Command, CommandFactory, Parser};

use super::Arguments;

/// Pairs of a heading and the names of its commands.
pub(super) type Groups = [(&'static str, &'static str)];

const EVERYDAY_GROUPS: &Groups = &[
    ("Develop", "new dev check test deploy demo"),
    ("Use workers", "start call send"),
    ("Inspect and repair", "list get logs problems resume cancel"),
    ("Operate a cluster", "node"),
];

pub(super) const GROUPS: &Groups = &[
    ("Develop", "new dev check test run deploy demo"),
    ("Use workers", "start call send message result watch outbox"),
    (
        "Inspect",
        "list get logs history problems runs mailbox activity services rows query trace",
    ),
    (
        "Repair runs",
        "resume pause cancel kill restart unblock calls dead-letters erase batch jobs",
    ),
    ("Examine the past", "replay debug fork record verify"),
    (
        "Manage deployed workers",
        "releases versions migrate rollback undeploy schedules limit quota",
    ),
    (
        "Operate a cluster",
        "node cluster doctor backup restore secrets whoami bench types openapi completions",
    ),
];

impl Arguments {
    /// Parses the arguments of this process. Exits after printing help or an error.
    #[must_use]
    pub fn of_process() -> Arguments {
        let words = Vec::from_iter(std::env::args_os().skip(1));
        let overview = match words.as_slice() {
            [] => Some(everyday(Arguments::command())),
            [word] if word == "-h" => Some(everyday(Arguments::command())),
            [word] if word == "--help" || word == "help" => {
                Some(grouped(Arguments::command(), GROUPS))
            }
            _ => None,
        };
        if let Some(overview) = overview {
            overview.get_matches();
        }
        Arguments::parse()
    }
}

fn everyday(all: Command) -> Command {
    let hint = all.get_after_help().cloned().unwrap_or_default();
    grouped(all, EVERYDAY_GROUPS).after_help(format!("`troupe --help` lists all commands.\n{hint}"))
}

/// Clap has headings only for options, so each group is rendered as the list of a command of its own.
fn grouped(all: Command, groups: &Groups) -> Command {
    let style = all.get_styles().get_header();
    // Tools find the commands in the indented lines after this heading, so the list has no empty line.
    let mut template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{style}Commands:{style:#}\n"
    );
    for (heading, names) in groups {
        let commands = names
            .split(' ')
            .filter_map(|name| all.find_subcommand(name));
        let mut group = Command::new("troupe")
            .max_term_width(100)
            .disable_help_subcommand(true)
            .help_template("{subcommands}")
            .subcommands(
                commands
                    .enumerate()
                    .map(|(at, it)| it.clone().display_order(at)),
            );
        let _ = write!(
            template,
            " \n {style}{heading}{style:#}\n{}",
            group.render_help().ansi()
        );
    }
    let _ = write!(
        template,
        "\n{style}Options:{style:#}\n{{options}}{{after-help}}"
    );
    all.help_template(template)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_each_command_once() {
        let all = Arguments::command();
        let help = grouped(all.clone(), GROUPS).render_help().to_string();
        for command in all.get_subcommands().filter(|it| !it.is_hide_set()) {
            let line = format!("\n  {}  ", command.get_name());
            assert_eq!(help.matches(&line).count(), 1, "{line}\n{help}");
        }
    }

    #[test]
    fn the_short_help_lists_the_everyday_commands_and_names_the_long_one() {
        let help = everyday(Arguments::command()).render_help().to_string();
        for name in EVERYDAY_GROUPS
            .iter()
            .flat_map(|(_, names)| names.split(' '))
        {
            assert!(help.contains(&format!("\n  {name}  ")), "{name}\n{help}");
        }
        assert!(!help.contains("\n  backup  "), "{help}");
        assert!(help.contains("`troupe --help` lists all"), "{help}");
    }
}
