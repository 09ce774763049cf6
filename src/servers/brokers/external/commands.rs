//! Stops, kills and starts an existing cluster with the commands of its cluster file.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{Error, Result};
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use tokio::process::Command;

use super::ClusterSession;
use super::error::ClusterError;
use crate::evidence::secrets::{MASK, redact, register_process};
use crate::host::env::search_path::can_be_found;
use crate::names::serialized_name;

const TIMEOUT: Duration = Duration::from_secs(120);
/// The arguments that say how a command ends or starts a server, in upper or lower case.
const PUBLIC_ARGUMENTS: [&str; 11] = [
    "start", "stop", "restart", "kill", "term", "sigkill", "sigterm", "-9", "-15", "-kill", "-term",
];

/// Each is a program and its arguments. No shell reads them.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Commands {
    #[serde(deserialize_with = "deserialize_words")]
    stop: Vec<String>,
    #[serde(deserialize_with = "deserialize_words")]
    kill: Vec<String>,
    #[serde(deserialize_with = "deserialize_words")]
    start: Vec<String>,
}

fn deserialize_words<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> std::result::Result<Vec<String>, D::Error> {
    deserializer.deserialize_any(WordsVisitor)
}

/// Reads a list of words, or splits one string as for the `command` of a service file.
struct WordsVisitor;

impl<'de> Visitor<'de> for WordsVisitor {
    type Value = Vec<String>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a command, as one string or a list of words")
    }

    fn visit_str<E: de::Error>(self, line: &str) -> std::result::Result<Self::Value, E> {
        shlex::split(line).ok_or_else(|| {
            E::custom("the command has an unclosed quote; close it, or write a list of words")
        })
    }

    /// `true` is also the program that does nothing.
    fn visit_bool<E: de::Error>(self, program: bool) -> std::result::Result<Self::Value, E> {
        Ok(vec![program.to_string()])
    }

    fn visit_seq<A: SeqAccess<'de>>(
        self,
        mut list: A,
    ) -> std::result::Result<Self::Value, A::Error> {
        let mut words = Vec::new();
        while let Some(word) = list.next_element::<String>()? {
            words.push(word);
        }
        Ok(words)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Step {
    Stop,
    Kill,
    Start,
}

impl Commands {
    pub(super) fn has_empty_one(&self) -> bool {
        [&self.stop, &self.kill, &self.start].into_iter().any(Vec::is_empty)
    }

    /// A missing `start` would otherwise show only after the server was killed.
    pub(super) fn check_programs(&self, directory: &Path) -> std::result::Result<(), ClusterError> {
        for step in [Step::Stop, Step::Kill, Step::Start] {
            if !self.of(step).first().is_some_and(|program| can_be_found(directory, program)) {
                return Err(ClusterError::MissingProgram(serialized_name(&step)));
            }
        }
        Ok(())
    }

    /// The commands without their secrets, for the record of the run.
    pub(crate) fn describe(&self) -> String {
        let describe =
            |step: Step| format!("{}: {}", serialized_name(&step), public_line(self.of(step)));
        [Step::Stop, Step::Kill, Step::Start].map(describe).join(", ")
    }

    fn of(&self, step: Step) -> &[String] {
        match step {
            Step::Stop => &self.stop,
            Step::Kill => &self.kill,
            Step::Start => &self.start,
        }
    }
}

/// The program's file name, and the arguments that may be published. Any other argument is masked,
/// because nothing says which one is a password.
fn public_line(words: &[String]) -> String {
    let Some((program, arguments)) = words.split_first() else { return String::new() };
    register_process(words, &BTreeMap::new());
    let mut shown = vec![program.rsplit('/').next().unwrap_or(program)];
    for argument in arguments {
        let is_public = PUBLIC_ARGUMENTS.contains(&argument.to_lowercase().as_str());
        shown.push(if is_public { argument } else { MASK });
    }
    redact(&shown.join(" ")).into_owned()
}

impl ClusterSession {
    /// An error names only the key, because the arguments and the output can have secrets.
    pub(crate) async fn run_command(&self, step: Step) -> Result<()> {
        let key = format!("`commands.{}`", serialized_name(&step));
        let cluster = &self.gateway.cluster;
        let words = cluster.file.commands.as_ref().map(|commands| commands.of(step));
        let Some([program, arguments @ ..]) = words else {
            return Err(Error::other(format!("the cluster file has no {key}")));
        };
        self.gateway.expects_outage.store(true, Ordering::SeqCst);
        self.needs_start.store(step != Step::Start, Ordering::SeqCst);
        let directory = std::path::absolute(cluster.directory.join("."))?;
        let is_path = program.contains('/');
        let mut command =
            Command::new(if is_path { directory.join(program) } else { program.into() });
        command.args(arguments).current_dir(directory);
        // The server outlives its start command, so it must get neither a pipe nor our Ctrl-C.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        let outcome = tokio::time::timeout(TIMEOUT, command.kill_on_drop(true).status()).await;
        let problem = match outcome {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(Ok(status)) => format!("ended with {status}"),
            Ok(Err(error)) => format!("cannot be run: {error}"),
            Err(_) => format!("did not end within {} s", TIMEOUT.as_secs()),
        };
        Err(Error::other(format!("{key} {problem}")))
    }

    /// From now on, a connection that fails is a failure of the gateway again.
    pub(crate) fn end_outage(&self) {
        self.gateway.expects_outage.store(false, Ordering::SeqCst);
    }

    /// Whether the last command has taken the server down.
    pub(crate) fn needs_start(&self) -> bool {
        self.needs_start.load(Ordering::SeqCst)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite::loading::parse::{DocumentError, parse_document_with_line};

    fn parse(kill: &str) -> std::result::Result<Commands, DocumentError> {
        parse_document_with_line(&format!("stop: true\nkill: {kill}\nstart: [up]\n"))
    }

    #[test]
    fn the_description_has_only_programs_verbs_and_signals() {
        for (kill, shown) in [
            ("docker kill -s KILL kafka-1", "docker kill *** KILL ***"),
            ("pkill -9 java", "pkill -9 ***"),
            ("/home/ann/ctl /home/ann/data kill", "ctl *** kill"),
            ("ctl -pplain secret my-pass-12 kill", "ctl *** *** *** kill"),
            ("sh -c 'PW=plain ctl kill'", "sh *** ***"),
        ] {
            let expected = format!("stop: true, kill: {shown}, start: up");
            assert_eq!(parse(kill).expect("valid").describe(), expected);
        }
    }

    #[test]
    fn a_string_gives_the_same_words_as_a_list() {
        for kill in ["[signal, -9, my broker]", "signal -9 'my broker'"] {
            let commands = parse(kill).expect("valid");
            assert_eq!(commands.of(Step::Kill), ["signal", "-9", "my broker"]);
            assert_eq!(commands.of(Step::Stop), ["true"]);
        }
        assert!(parse("''").expect("valid").has_empty_one());
        let error = parse("signal 'my broker").expect_err("invalid").to_string();
        assert!(error.contains("unclosed quote"), "{error}");
    }
}
