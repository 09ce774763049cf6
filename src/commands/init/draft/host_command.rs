//! Drafts the command of a consumer that runs on the host, and its connections if no Compose file
//! describes the servers.

use std::path::Path;

use super::repository::{has_extension, read};
use super::{Draft, Subject};

const JVM_EXTENSIONS: [&str; 3] = ["java", "kt", "scala"];

pub(super) fn add_connections(draft: &mut Draft, subject: &Subject) {
    let code: String = subject.consumer_files.iter().copied().map(read).collect();
    let code = code.to_ascii_lowercase();
    let mut brokers = vec!["kafka", "pulsar"];
    brokers.retain(|broker| code.contains(broker));
    if let [broker] = brokers.as_slice() {
        draft.guess("the consumer's code names this broker");
        draft.set("broker", &[broker]);
    } else {
        draft.add_task("write kafka or pulsar");
        draft.set("broker", &["kafka"]);
    }
    draft.add_task("pass ackproof's servers in the variables that the consumer reads");
    draft.comment("It can connect only to the run's servers, and to the addresses in `reach`.");
    draft.comment("BROKER and DATABASE_URL are always set.");
    draft.comment("env: {BOOTSTRAP_SERVERS: '{broker}', DSN: '{database}'}");
}

pub(super) fn add_command(draft: &mut Draft, subject: &Subject) {
    let files = subject.consumer_files.as_slice();
    if let [file] = files
        && let Some(interpreter) = interpreter_of(file)
    {
        let path = subject.repository.relative(file);
        draft.guess("this script is the consumer. It runs on the host");
        draft.set("command", &[interpreter, path.as_str()]);
        return;
    }
    draft.add_task("build your consumer, and write the command that starts it on the host");
    if !files.is_empty() {
        draft.comment(&format!("Messages are consumed in {}.", subject.list(files)));
    }
    let example = match files.first() {
        Some(file) if has_extension(file, &JVM_EXTENSIONS) => "java -jar app.jar",
        Some(file) if has_extension(file, &["ts", "js"]) => "npm start",
        Some(file) if has_extension(file, &["py"]) => "python3 -m app",
        _ => "./consumer",
    };
    draft.suggest("command", example);
    if files.first().is_some_and(|file| has_extension(file, &JVM_EXTENSIONS)) {
        draft
            .explain("Starts `java -jar` faster, from a cached extracted jar with a class archive");
        draft.enable("fast-start");
    }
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
