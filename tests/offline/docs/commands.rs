//! Checks the `ackproof` command lines in `console` blocks.

use ackproof::internals::command_definition;
use regex::Regex;

use super::markdown::Page;
use super::{check_pages, page, run_ackproof};

/// The arguments of each command. Supports single quotes, comments and continuation lines.
fn commands(page: &Page) -> Vec<Vec<String>> {
    let argument = Regex::new(r"'[^']*'|\S+").unwrap();
    let mut commands = Vec::new();
    for block in page.blocks.iter().filter(|block| block.language == "console") {
        let text = block.text.replace("\\\n", " ").replace("ROOTHASH", &"0".repeat(64));
        for line in text.lines().filter_map(|line| line.strip_prefix("$ ackproof ")) {
            let words = argument.find_iter(line).map(|word| word.as_str());
            let words = words.take_while(|word| *word != "#");
            commands.push(words.map(|word| word.trim_matches('\'').to_owned()).collect());
        }
    }
    commands
}

fn invalid_commands(page: &Page) -> Vec<String> {
    let mut problems = Vec::new();
    for arguments in commands(page) {
        if let Err(error) =
            command_definition().no_binary_name(true).try_get_matches_from(&arguments)
        {
            problems.push(format!("ackproof {}: {error}", arguments.join(" ")));
        }
    }
    problems
}

#[test]
fn command_lines_parse() {
    check_pages(invalid_commands);
}

#[test]
fn an_unknown_option_is_reported() {
    let text = "```console\n$ ackproof clean # ok\n$ ackproof run \\\n  --gone\n```\n";
    let problems = invalid_commands(&Page::parse("example.md", text));
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].starts_with("ackproof run --gone: "), "{problems:?}");
}

#[test]
fn the_tutorial_commands_succeed() {
    let directory = tempfile::tempdir().unwrap();
    let mut commands = commands(page("docs/suites/writing-suites.md"));
    let names: Vec<&str> = commands.iter().map(|arguments| arguments[0].as_str()).collect();
    assert_eq!(names, ["init", "validate", "run"]);
    // `plan` takes the same selection as `run` and needs no server.
    commands[2][0] = String::from("plan");
    for arguments in &commands {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        run_ackproof(directory.path(), &arguments).unwrap();
    }
}
