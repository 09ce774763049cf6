//! Keeps the tables of the help in step with the command line.

use std::collections::BTreeSet;

use super::*;
use crate::commands::command::definition;

#[test]
fn every_command_belongs_to_one_task() {
    let program = definition();
    let visible = program.get_subcommands().filter(|command| !command.is_hide_set());
    let mut names: Vec<&str> = visible.map(Command::get_name).collect();
    let mut listed: Vec<&str> =
        TASKS.iter().flat_map(|task| task.commands).map(|(name, _)| *name).collect();
    names.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, names);
}

#[test]
fn every_option_belongs_to_one_group_and_every_listed_option_exists() {
    let program = definition();
    let groups = PAGES.iter().flat_map(|page| page.groups);
    let mut unused: BTreeSet<&str> = groups.flat_map(|(_, options)| options.split(' ')).collect();
    for page in PAGES.iter().filter(|page| !page.groups.is_empty()) {
        let command = program.find_subcommand(page.command).expect(page.command);
        let visible = command.get_arguments().filter(|option| !option.is_hide_set());
        for long in visible.filter_map(Arg::get_long) {
            let listed = page.groups.iter().flat_map(|(_, options)| options.split(' '));
            let count = listed.chain(["help", "version"]).filter(|name| *name == long).count();
            assert_eq!(count, 1, "put `{} --{long}` in one group of pages.rs", page.command);
            unused.remove(long);
        }
        for (usage, _) in page.common {
            let option = option_of(command, usage).expect(usage);
            assert_eq!(option.get_action().takes_values(), usage.contains(' '), "{usage}");
        }
    }
    assert!(unused.is_empty(), "{unused:?}");
}

#[test]
fn every_example_parses() {
    for example in PAGES.iter().flat_map(|page| page.examples).chain(commands::EXAMPLES) {
        let words = shlex::split(example).expect(example);
        definition().no_binary_name(true).try_get_matches_from(words).expect(example);
    }
}
