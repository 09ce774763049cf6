//! Builds of images and workers: other people's tools, run to their end.
//! A command comes in; nothing, or the last lines that it printed, comes out.
//! It must never let a process of the tool outlive the wait for it.

use std::path::Path;
use std::process::Output;
use std::{fs, io};

use tokio::process::Command;

use super::{EnvError, family};

/// Lines of a failed tool that an error shows.
const SHOWN: usize = 15;

/// What the processes of a tool are known by: who runs it, and what for.
pub fn mark(purpose: &str) -> String {
    format!("tool/{}/{}/{purpose}", namespace(), std::process::id())
}

/// Whether this is the mark of a tool that has outlived whoever ran it.
pub fn is_orphaned(mark: &str) -> bool {
    let mut parts = mark.splitn(4, '/');
    // The numbers of processes are those of one namespace: a container has its own.
    let is_ours = parts.next() == Some("tool") && parts.next() == Some(&namespace());
    let runner = parts.next().filter(|_| is_ours).and_then(|pid| pid.parse::<u32>().ok());
    runner.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists())
}

fn namespace() -> String {
    let own = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    own.to_string_lossy().into_owned()
}

/// What a tool printed. `mark` is what its processes are known by: whatever ends the wait for it, a
/// signal included, ends them all.
///
/// # Errors
/// When it cannot be started.
pub async fn output(mark: String, mut command: Command) -> io::Result<Output> {
    command.env(family::MARK, &mark).kill_on_drop(true);
    let _guard = family::EndOnDrop(mark);
    command.output().await
}

/// Runs a build; `mark` is what its processes are known by, `what` is what an error is about.
///
/// # Errors
/// When it cannot be started or fails: with what it printed last, and how to see all of it.
pub async fn run(what: &str, mark: String, command: Command) -> Result<(), EnvError> {
    let words = std::iter::once(command.as_std().get_program()).chain(command.as_std().get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy().into_owned()).collect();
    let words = words.join(" ");
    let output = output(mark, command).await;
    let output = output.map_err(|e| EnvError::new(what, format!("cannot run `{words}`: {e}")))?;
    if output.status.success() {
        return Ok(());
    }
    // What went wrong stands on standard error, and of some tools only on standard output.
    let printed = [output.stdout, output.stderr].map(|o| String::from_utf8_lossy(&o).into_owned());
    let said = last_lines(&printed.join("\n"));
    let detail = format!(
        "`{words}` failed with {}; run it directly for the full output:\n{said}",
        output.status
    );
    Err(EnvError::new(what, detail))
}

/// The last lines with something on them, without colours.
fn last_lines(printed: &str) -> String {
    let plain = console::strip_ansi_codes(printed);
    let lines = plain.lines().map(str::trim_end).filter(|line| {
        // Maven marks each line, and an empty one with the mark alone.
        !matches!(line.trim(), "" | "[ERROR]" | "[INFO]")
    });
    let lines: Vec<&str> = lines.collect();
    let shown = lines[lines.len().saturating_sub(SHOWN)..].iter();
    shown.map(|line| format!("    {line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn lines_are_plain_and_the_last_ones() {
        let printed = format!(
            "{}\u{1b}[31m[ERROR]\u{1b}[m no such \u{1b}[1mversion\u{1b}[m\n\n[ERROR]\n",
            "first\n".repeat(40)
        );
        let said = last_lines(&printed);
        assert_eq!(said.lines().count(), SHOWN);
        assert_eq!(said.lines().last(), Some("    [ERROR] no such version"));
    }

    #[test]
    fn a_tool_is_orphaned_when_its_runner_is_gone() {
        let (own, runner) = (mark("build/rust"), std::process::id());
        assert!(!is_orphaned(&own) && !is_orphaned("ap-run-u001/consumer/1"));
        // Linux has no process with such a number.
        let of = |pid: u32| own.replace(&format!("/{runner}/"), &format!("/{pid}/"));
        assert!(is_orphaned(&of(u32::MAX)));
        assert!(!is_orphaned(&of(u32::MAX).replace("pid:", "other:")));
    }

    #[tokio::test]
    async fn a_tool_that_fails_shows_what_it_said() {
        let mut command = Command::new("sh");
        command.args(["-c", "echo one; echo two >&2; exit 3"]);
        let error = run("a thing", "test/tool".to_owned(), command).await.unwrap_err();
        assert!(error.detail.contains("exit status: 3"), "{error}");
        assert!(error.detail.ends_with("    one\n    two"), "{error}");
        let missing = Command::new("no-such-program-anywhere");
        let error = run("a thing", "test/tool".to_owned(), missing).await.unwrap_err();
        assert!(error.detail.starts_with("cannot run `no-such-program-anywhere`"), "{error}");
    }
}
