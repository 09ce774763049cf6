//! Tests that the parser still has every subcommand, flag and flag value of each release.

use ackproof::internals::command_definition;
use clap::{Arg, Command};

fn spellings(argument: &Arg) -> Vec<String> {
    let mut longs = argument.get_all_aliases().unwrap_or_default();
    longs.extend(argument.get_long());
    let mut shorts = argument.get_all_short_aliases().unwrap_or_default();
    shorts.extend(argument.get_short());
    let mut flags: Vec<String> = longs.iter().map(|name| format!("--{name}")).collect();
    flags.extend(shorts.iter().map(|letter| format!("-{letter}")));
    flags
}

/// `entry` is `--flag`, `--flag=` or `--flag=a,b`.
fn accepts(command: &Command, entry: &str) -> bool {
    let (flag, values) = entry.split_once('=').unwrap_or((entry, ""));
    let has_flag = |argument: &&Arg| spellings(argument).contains(&flag.to_owned());
    let Some(argument) = command.get_arguments().find(has_flag) else { return false };
    let choices = argument.get_possible_values();
    let is_choice = |value: &str| choices.iter().any(|choice| choice.matches(value, false));
    let has_values = choices.is_empty() || values.split_terminator(',').all(is_choice);
    has_values && argument.get_action().takes_values() == entry.contains('=')
}

fn parser() -> Command {
    let mut parser = command_definition();
    // Adds `--help` and `--version`.
    parser.build();
    parser
}

#[test]
fn every_released_subcommand_and_flag_is_accepted() {
    let parser = parser();
    let list = std::fs::read_to_string("fixtures/testdata/released/flags.txt").unwrap();
    let mut checked_flags = 0;
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (path, entries) = line.split_once(':').unwrap();
        let mut command = &parser;
        for name in path.split(' ').skip(1) {
            command = command.find_subcommand(name).expect(path);
        }
        for entry in entries.split_whitespace() {
            assert!(accepts(command, entry), "`{path} {entry}` is no longer accepted");
            checked_flags += 1;
        }
    }
    assert!(checked_flags > 300, "{checked_flags}");
}

#[test]
fn a_missing_flag_or_value_is_noticed() {
    let parser = parser();
    let run = parser.find_subcommand("run").unwrap();
    for entry in ["--missing", "-Z", "--images=auto,missing", "--out", "--locked="] {
        assert!(!accepts(run, entry), "{entry}");
    }
}
