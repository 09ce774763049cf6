//! Runs external tools, such as the builds of images and workers, and kills any process that they
//! leave behind.

use std::path::Path;
use std::process::Output;
use std::{fs, io};

use tokio::process::Command;

use super::tree;
use crate::host::env::EnvError;

/// How many lines of a failed tool's output an error shows.
const ERROR_LINES: usize = 15;

/// The tag for a tool's processes. It identifies the runner, so that orphans can be found later.
pub(crate) fn process_tag(purpose: &str) -> String {
    format!("tool/{}/{}/{purpose}", pid_namespace(), std::process::id())
}

/// Whether this is the tag of a tool whose runner has exited.
pub(crate) fn is_orphaned(tag: &str) -> bool {
    let mut parts = tag.splitn(4, '/');
    // A pid is meaningful only in its own namespace, and each container has a separate one.
    let is_local_tool = parts.next() == Some("tool") && parts.next() == Some(&pid_namespace());
    if !is_local_tool {
        return false;
    }
    let runner_pid = parts.next().and_then(|pid| pid.parse::<u32>().ok());
    runner_pid.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists())
}

pub(crate) fn pid_namespace() -> String {
    let namespace = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    namespace.to_string_lossy().into_owned()
}

/// Runs a tool and collects its output. Every process with the tag is killed when this future
/// completes or is dropped, as it is on Ctrl-C.
pub(crate) async fn output(tag: String, mut command: Command) -> io::Result<Output> {
    command.env(tree::TAG_VARIABLE, &tag).kill_on_drop(true);
    let _guard = tree::KillTreeOnDrop(tag);
    command.output().await
}

/// Runs a tool that must succeed. An error starts with `context` and ends with the last output.
pub(crate) async fn run(context: &str, tag: String, command: Command) -> Result<(), EnvError> {
    let command_line = command_line(command.as_std());
    let output = output(tag, command)
        .await
        .map_err(|e| EnvError::new(context, format!("cannot run `{command_line}`: {e}")))?;
    if output.status.success() {
        return Ok(());
    }
    // Some tools report errors only on standard output.
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let tail = last_lines(&[stdout, stderr].join("\n"));
    let detail = format!(
        "`{command_line}` failed with {}; run it directly for the full output:\n{tail}",
        output.status
    );
    Err(EnvError::new(context, detail))
}

fn command_line(command: &std::process::Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy().into_owned()).collect();
    words.join(" ")
}

/// The last non-blank lines, indented and without colours.
fn last_lines(output: &str) -> String {
    let plain = console::strip_ansi_codes(output);
    // Maven prefixes even blank lines with their log level.
    let is_blank = |line: &str| matches!(line.trim(), "" | "[ERROR]" | "[INFO]");
    let lines: Vec<&str> =
        plain.lines().map(str::trim_end).filter(|line| !is_blank(line)).collect();
    let tail = &lines[lines.len().saturating_sub(ERROR_LINES)..];
    tail.iter().map(|line| format!("    {line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_has_no_colours_or_blank_lines() {
        let output = format!(
            "{}\u{1b}[31m[ERROR]\u{1b}[m no such \u{1b}[1mversion\u{1b}[m\n\n[ERROR]\n",
            "first\n".repeat(40)
        );
        let tail = last_lines(&output);
        assert_eq!(tail.lines().count(), ERROR_LINES);
        assert_eq!(tail.lines().last(), Some("    [ERROR] no such version"));
    }

    #[test]
    fn a_tool_is_orphaned_when_its_runner_is_gone() {
        let tag = process_tag("build/rust");
        assert!(!is_orphaned(&tag));
        assert!(!is_orphaned("ap-run-u001/consumer/1"));
        // No Linux process has this pid.
        let orphan = tag.replace(&format!("/{}/", std::process::id()), &format!("/{}/", u32::MAX));
        assert!(is_orphaned(&orphan));
        assert!(!is_orphaned(&orphan.replace("pid:", "other:")));
    }

    #[tokio::test]
    async fn the_error_of_a_failed_tool_includes_its_output() {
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
