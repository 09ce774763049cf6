//! Drafts the command of a consumer that runs on the host, beside a Compose file of servers.

use std::path::Path;

use super::names::has_word;
use super::repository::{has_extension, read};
use super::{Draft, Subject};

const TOOL_WORDS: [&str; 4] = ["tool", "script", "dlq", "debug"];

pub(super) fn add_command(draft: &mut Draft, subject: &Subject) {
    let repository = subject.repository;
    let mut files = subject.consumer_files();
    files.sort_by_key(|file| has_word(&repository.relative(file), &TOOL_WORDS));
    let first = files.first().map(|&file| (file, repository.relative(file)));
    if let Some((file, path)) = &first
        && let Some(interpreter) = interpreter_of(file)
    {
        draft.guess("no service of the file consumes, but this script does. It runs on the host");
        draft.set("command", &[interpreter, path.as_str()]);
        return;
    }
    draft.add_task("no service of the file consumes. Build your consumer, and write its command");
    let example = match &first {
        Some((file, _)) if has_extension(file, &["java", "kt", "scala"]) => "java -jar app.jar",
        Some((file, _)) if has_extension(file, &["ts", "js"]) => "npm start",
        Some((file, _)) if has_extension(file, &["py"]) => "python3 -m app",
        _ => "./consumer",
    };
    draft.suggest("command", example);
}

/// `None` for a module that only defines things, and for code that needs a build.
fn interpreter_of(file: &Path) -> Option<&'static str> {
    let source = read(file);
    let has_line = |starts: &[&str]| {
        source.lines().any(|line| starts.iter().any(|start| line.starts_with(start)))
    };
    if has_extension(file, &["py"]) {
        let runs = has_line(&["if __name__", "while ", "for ", "try:", "main(", "asyncio.run("]);
        return (runs && !has_line(&["from ."])).then_some("python3");
    }
    let is_module = has_line(&["export", "module.exports"]);
    (has_extension(file, &["js", "mjs", "cjs"]) && !is_module).then_some("node")
}
