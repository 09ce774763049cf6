//! Filters and quotes a run's command line, so that a part of the run can be repeated.

/// Options that select cells, set where and how they run, or compare. A rerun omits them.
const SELECTION_OPTIONS: [&str; 6] =
    ["--filter", "--profile", "--shard", "--out", "--jobs", "--baseline"];

/// The arguments after the program's name, without the selection options and `--fail-fast`.
pub(crate) fn without_selection_options(command: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut arguments = command.iter().skip(1);
    while let Some(argument) = arguments.next() {
        let name = argument.split_once('=').map_or(argument.as_str(), |(name, _)| name);
        if SELECTION_OPTIONS.contains(&argument.as_str()) {
            // Its value is the next argument.
            arguments.next();
        } else if !SELECTION_OPTIONS.contains(&name) && argument != "--fail-fast" {
            kept.push(argument.clone());
        }
    }
    kept
}

/// Quotes an argument for a POSIX shell, if it needs quotes.
///
/// `shlex` quotes differently, and `verify` compares the commands of saved reports as text. It also
/// splits a word at `^`, after which redaction would not recognise a secret.
pub(crate) fn shell_quote(argument: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./=,:+@%".contains(c);
    if !argument.is_empty() && argument.chars().all(is_safe) {
        return argument.to_owned();
    }
    format!("'{}'", argument.replace('\'', "'\\''"))
}

/// A command that can be pasted into a shell.
pub(crate) fn shell_line(command: &[String]) -> String {
    command.iter().map(|argument| shell_quote(argument)).collect::<Vec<_>>().join(" ")
}
