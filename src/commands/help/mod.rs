//! Arranges the help by task. `--help` has everything, and `-h` fits on a screen of 80 by 24.

mod commands;
mod pages;
#[cfg(test)]
mod tests;

use clap::{Arg, ArgAction, Command};

use self::commands::TASKS;
use self::pages::{PAGES, Page};

const OVERVIEW_TEMPLATE: &str = "{about}\n\n{usage-heading} {usage}{after-help}";
const PAGE_TEMPLATE: &str = "{about}\n\n{usage-heading} {usage}\n\n{before-help}{all-args}";

/// Changes only how the commands and options are shown.
pub(crate) fn arrange(program: Command) -> Command {
    let examples = format_examples(commands::EXAMPLES);
    let ending = "`ackproof COMMAND -h` shows the common options of a command, and `--help` all.\n\
        `ackproof --version` prints the version.";
    let program = program
        .help_template(OVERVIEW_TEMPLATE)
        .after_help(format!("{}\n{examples}\n\n{ending}", main_commands()))
        .after_long_help(format!("{}{examples}\n\n{ending}", all_commands()));
    program.mut_subcommands(|command| {
        match PAGES.iter().find(|page| page.command == command.get_name()) {
            Some(page) if page.groups.is_empty() => {
                command.after_help(format_examples(page.examples))
            }
            Some(page) => page.arrange(command),
            None => command,
        }
    })
}

/// Describes the commands of the main tasks, and only names the others.
fn main_commands() -> String {
    let mut rows = Vec::new();
    for task in TASKS {
        if task.is_main {
            let lines = task.commands.iter().map(|(name, summary)| format!("{name:8}{summary}"));
            rows.extend(lines.map(|line| (task.heading, line)));
        } else {
            let names: Vec<&str> = task.commands.iter().map(|(name, _)| *name).collect();
            rows.push((task.heading, names.join(", ")));
        }
    }
    format_rows(&rows)
}

fn all_commands() -> String {
    let mut text = String::new();
    for task in TASKS {
        text += &format!("{}:\n", task.heading);
        for (name, summary) in task.commands {
            text += &format!("  {name:13}{summary}\n");
        }
        text.push('\n');
    }
    text
}

/// Puts each heading to the left of its first line.
fn format_rows(rows: &[(&str, String)]) -> String {
    let width = rows.iter().map(|(heading, _)| heading.len()).max().unwrap_or(0);
    let mut text = String::new();
    let mut previous = "";
    for (heading, line) in rows {
        let label = if *heading == previous { "" } else { *heading };
        text += &format!("{label:width$}  {line}\n");
        previous = *heading;
    }
    text
}

fn format_examples(examples: &[&str]) -> String {
    format!("Examples:\n  ackproof {}", examples.join("\n  ackproof "))
}

fn find_option<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|argument| argument.get_long() == Some(long))
}

impl Page {
    fn arrange(&self, command: Command) -> Command {
        let command = self.group_options(command);
        let examples = format_examples(self.examples);
        let summary = format!(
            "{}\n{examples}\n\n`ackproof {} --help` describes every option.",
            self.common_options(&command),
            self.command
        );
        with_own_help_flags(command)
            .mut_args(only_in_long_help)
            .help_template(PAGE_TEMPLATE)
            .before_help(summary)
            .before_long_help(examples)
    }

    /// clap orders the headings by their first option, and `mut_arg` moves an option to the end.
    fn group_options(&self, mut command: Command) -> Command {
        let mut position = 0;
        for (heading, options) in self.groups {
            for long in options.split(' ') {
                // Commands share groups, of which they may lack some options.
                let Some(option) = find_option(&command, long) else { continue };
                let id = option.get_id().clone();
                command = command
                    .mut_arg(id, |option| option.help_heading(*heading).display_order(position));
                position += 1;
            }
        }
        command
    }

    fn common_options(&self, command: &Command) -> String {
        let width = self.common.iter().map(|(usage, _)| usage.len()).max().unwrap_or(0);
        let mut rows = Vec::new();
        for (usage, summary) in self.common {
            let heading = option_of(command, usage).and_then(Arg::get_help_heading);
            rows.push((heading.unwrap_or_default(), format!("{usage:width$}  {summary}")));
        }
        format_rows(&rows)
    }
}

/// The option in a usage such as `--out DIR`.
fn option_of<'a>(command: &'a Command, usage: &str) -> Option<&'a Arg> {
    find_option(command, usage.strip_prefix("--")?.split(' ').next()?)
}

/// clap's own flags cannot be given a heading, or be left out of `-h`.
fn with_own_help_flags(command: Command) -> Command {
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help);
    let version = Arg::new("version").short('V').long("version").action(ArgAction::Version);
    command
        .version(env!("CARGO_PKG_VERSION"))
        .disable_help_flag(true)
        .disable_version_flag(true)
        .next_help_heading("Help")
        .arg(help.help("Print help. -h prints a summary"))
        .arg(version.help("Print version"))
}

fn only_in_long_help(argument: Arg) -> Arg {
    // The man page describes such an argument only if it has a long help.
    match argument.get_long_help().or(argument.get_help()).cloned() {
        Some(help) => argument.long_help(help).hide_short_help(true),
        None => argument,
    }
}
