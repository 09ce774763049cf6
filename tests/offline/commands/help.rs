//! Tests `--help`, the man page and the shell completions of every subcommand.
//!
//! `UPDATE_GOLDEN=1 cargo test --test offline help::` rewrites the texts in
//! `fixtures/testdata/help`.

use std::process::Command;

use ackproof::internals::command_definition;

use crate::binary::{run, run_with_env};
use crate::golden_file::assert_golden;

fn visible_subcommands() -> Vec<String> {
    let program = command_definition();
    let visible = program.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    visible.map(|subcommand| subcommand.get_name().to_owned()).collect()
}

fn assert_help_matches(name: &str, arguments: &[&str]) {
    let output = run_with_env(arguments, &[("COLUMNS", "100"), ("NO_COLOR", "1")]);
    output.expect_exit_code(0);
    assert_golden(format!("fixtures/testdata/help/{name}.txt"), &output.stdout);
}

#[test]
fn help_texts_match_their_golden_files() {
    assert_help_matches("ackproof", &["--help"]);
    for subcommand in visible_subcommands() {
        assert_help_matches(&subcommand, &[subcommand.as_str(), "--help"]);
    }
}

#[test]
fn every_short_help_fits_on_one_screen() {
    let subcommands = visible_subcommands().into_iter().map(|name| format!("{name} -h"));
    let mut screens = String::new();
    for line in std::iter::once(String::from("-h")).chain(subcommands) {
        let arguments: Vec<&str> = line.split(' ').collect();
        let output = run_with_env(&arguments, &[("COLUMNS", "80"), ("NO_COLOR", "1")]);
        output.expect_exit_code(0);
        let screen = &output.stdout;
        assert!(screen.lines().count() <= 24, "{screen}");
        assert!(screen.lines().all(|line| line.chars().count() <= 80), "{screen}");
        screens += &format!("$ ackproof {line}\n{screen}");
    }
    assert_golden(String::from("fixtures/testdata/help/summaries.txt"), &screens);
}

#[test]
fn every_subcommand_and_option_has_a_description() {
    for subcommand in command_definition().get_subcommands() {
        let name = subcommand.get_name();
        let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
        assert!(about.ends_with('.') || about.len() > 10, "{name}: {about}");
        for argument in subcommand.get_arguments() {
            let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.len() > 8, "{name} {}: {help:?}", argument.get_id());
        }
    }
}

#[test]
fn the_man_page_has_every_subcommand_with_its_options() {
    let output = run(&["man"]);
    output.expect_exit_code(0);
    assert_eq!(output.stdout.matches(".TH ackproof 1").count(), 1);
    for subcommand in visible_subcommands() {
        let heading = format!("\n.SH \"ACKPROOF {}\"\n", subcommand.to_uppercase());
        assert!(output.stdout.contains(&heading), "{subcommand}");
    }
    assert!(output.stdout.contains(r"\-\-only\-controls"));
    assert!(!output.stdout.contains("ACKPROOF MAN"));
}

#[test]
fn completions_include_every_subcommand() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let output = run(&["completions", shell]);
        output.expect_exit_code(0);
        for subcommand in visible_subcommands() {
            assert!(output.stdout.contains(&subcommand), "{shell} lacks {subcommand}");
        }
    }
    run(&["completions", "cmd"]).expect_exit_code(2);
}

#[test]
fn bash_completions_have_valid_syntax() {
    let output = run(&["completions", "bash"]);
    let script = output.path("completions.bash");
    std::fs::write(&script, &output.stdout).unwrap();
    let syntax_check = Command::new("bash").arg("-n").arg(&script).output().unwrap();
    assert!(syntax_check.status.success(), "{}", String::from_utf8_lossy(&syntax_check.stderr));
}
