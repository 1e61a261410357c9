//! The help of `troupe` itself, which lists the commands in groups, with the everyday ones first.

use std::fmt::Write as _;

use clap::{Command, CommandFactory, Parser};

use super::Arguments;

const GROUPS: [(&str, &str); 7] = [
    ("Develop", "new dev check test run deploy demo"),
    ("Use workers", "start call send message result watch outbox"),
    (
        "Inspect",
        "list get logs history problems runs mailbox activity services query trace",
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
        if words.len() <= 1
            && words
                .iter()
                .all(|word| ["-h", "--help", "help"].iter().any(|it| word == it))
        {
            grouped(Arguments::command()).get_matches();
        }
        Arguments::parse()
    }
}

/// Clap has headings only for options, so each group is rendered as the list of a command of its own.
fn grouped(all: Command) -> Command {
    let style = all.get_styles().get_header();
    // Tools find the commands in the indented lines after this heading, so the list has no empty line.
    let mut template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{style}Commands:{style:#}\n"
    );
    for (heading, names) in GROUPS {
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
        let help = grouped(all.clone()).render_help().to_string();
        for command in all.get_subcommands().filter(|it| !it.is_hide_set()) {
            let line = format!("\n  {}  ", command.get_name());
            assert_eq!(help.matches(&line).count(), 1, "{line}\n{help}");
        }
    }
}
