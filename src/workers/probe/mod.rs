//! Probes of the worker protocol: what a worker must do before it has ever met a server.
//! A program and its manifest come in; an answer a probe, with what to mend, comes out.
//! It must never start a server: what needs one is a story of `fixtures/conformance`.

mod lines;
mod talk;

use std::fmt::{self, Display};

use serde_json::json;

use crate::env::EnvError;
use crate::env::process::{Program, Spawner};
use crate::names::BrokerKind;
use crate::suite::manifest::Manifest;
use crate::workers::protocol::{FromWorker, PROTOCOL_VERSION};
use talk::{Ended, Talk};

/// Exit code of a worker that was asked for what it does not understand (PROTOCOL, section 1).
const NOT_UNDERSTOOD: i32 = 64;
/// Exit code of a worker whose standard input was closed.
const INPUT_CLOSED: i32 = 74;
/// A word that no worker knows; it must come back in what the worker says about it.
const STRANGER: &str = "xylophone";

/// One thing that every worker must do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probe {
    /// `hello` comes first, before anything was read, and says what the manifest says.
    Hello,
    /// Standard input closed after `hello` = exit at once.
    InputClosed,
    /// A line that is no JSON.
    Garbage,
    /// A message whose `type` there is not.
    UnknownMessage,
    /// A field of `start` that there is not.
    UnknownField,
    /// A pattern that there is not.
    UnknownPattern,
    /// A client option that there is not.
    UnknownOption,
    /// A handler behaviour that there is not.
    UnknownBehaviour,
    /// A section that the role has no use for.
    NeedlessSection,
    /// Standard input closed while the worker connects.
    InputClosedConnecting,
}

impl Probe {
    /// In the order in which they are made.
    pub const ALL: [Self; 10] = [
        Self::Hello,
        Self::InputClosed,
        Self::Garbage,
        Self::UnknownMessage,
        Self::UnknownField,
        Self::UnknownPattern,
        Self::UnknownOption,
        Self::UnknownBehaviour,
        Self::NeedlessSection,
        Self::InputClosedConnecting,
    ];

    /// What a worker must do, in a few words.
    pub fn about(self) -> &'static str {
        match self {
            Self::Hello => "sends `hello` first, matching its manifest",
            Self::InputClosed => "exits when its standard input is closed",
            Self::Garbage => "rejects a line that is not valid JSON",
            Self::UnknownMessage => "rejects an unknown message type",
            Self::UnknownField => "rejects an unknown field in `start`",
            Self::UnknownPattern => "rejects an unknown pattern",
            Self::UnknownOption => "rejects an unknown client option",
            Self::UnknownBehaviour => "rejects an unknown handler behaviour",
            Self::NeedlessSection => "rejects a section that does not apply to its role",
            Self::InputClosedConnecting => {
                "exits when its standard input is closed while connecting"
            }
        }
    }

    /// The section of the protocol that asks for it.
    fn section(self) -> &'static str {
        match self {
            Self::Hello => "sections 2 and 4",
            Self::InputClosed | Self::InputClosedConnecting | Self::Garbage => "section 1",
            Self::UnknownMessage | Self::UnknownField | Self::NeedlessSection => "sections 1 and 3",
            Self::UnknownPattern => "section 6.2",
            Self::UnknownOption => "section 9",
            Self::UnknownBehaviour => "section 6.3",
        }
    }

    /// What is sent after `hello`, if anything.
    fn line(self, broker: BrokerKind) -> Option<String> {
        let mut start = lines::start(broker);
        match self {
            Self::Hello | Self::InputClosed => return None,
            Self::Garbage => return Some(format!("{STRANGER} is not JSON")),
            Self::UnknownMessage => return Some(json!({"type": STRANGER}).to_string()),
            Self::UnknownField => start[STRANGER] = json!(true),
            Self::UnknownPattern => start["pattern"] = json!(STRANGER),
            Self::UnknownOption => start["options"] = json!({STRANGER: "1"}),
            Self::UnknownBehaviour => {
                start["behaviour"] = json!({"events": {"e-0001": [{"does": STRANGER}]}});
            }
            Self::NeedlessSection => start["workload"] = lines::workload(),
            Self::InputClosedConnecting => {}
        }
        Some(start.to_string())
    }

    /// What the worker's words on standard error have to name.
    fn named(self) -> Option<&'static str> {
        match self {
            Self::UnknownMessage
            | Self::UnknownField
            | Self::UnknownPattern
            | Self::UnknownOption
            | Self::UnknownBehaviour => Some(STRANGER),
            Self::NeedlessSection => Some("workload"),
            Self::Hello | Self::InputClosed | Self::InputClosedConnecting | Self::Garbage => None,
        }
    }
}

/// How a worker answered a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub probe: Probe,
    pub broker: BrokerKind,
    /// What is wrong, and where the protocol says so; nothing where all is right.
    pub wrong: Option<String>,
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.wrong.is_none() { "ok  " } else { "FAIL" };
        write!(f, "{sign} {} on {}", self.probe.about(), self.broker)?;
        if let Some(wrong) = &self.wrong {
            write!(
                f,
                "\n     {wrong}\n     see docs/worker-protocol.md, {}",
                self.probe.section()
            )?;
        }
        Ok(())
    }
}

/// Makes one probe: starts the worker under this mark, says its line and hears how it ends.
///
/// # Errors
/// When the program cannot be started.
pub async fn probe(
    spawner: &Spawner,
    program: &Program,
    manifest: &Manifest,
    (probe, broker): (Probe, BrokerKind),
    mark: &str,
) -> Result<Answer, EnvError> {
    let mut talk = Talk::begin(spawner, program.clone(), mark).await?;
    let wrong = match talk.first().await {
        Err(why) => Some(why),
        Ok(first) => match difference(&first, manifest) {
            Some(wrong) => Some(wrong),
            None => after_hello(&mut talk, probe, broker).await,
        },
    };
    Ok(Answer { probe, broker, wrong })
}

async fn after_hello(talk: &mut Talk, probe: Probe, broker: BrokerKind) -> Option<String> {
    if let Some(line) = probe.line(broker) {
        talk.say(line);
    }
    let expected = match probe {
        Probe::Hello => return None,
        Probe::InputClosed | Probe::InputClosedConnecting => {
            talk.close_input();
            INPUT_CLOSED
        }
        _ => NOT_UNDERSTOOD,
    };
    match talk.end().await {
        Err(why) => Some(why),
        Ok(ended) => wrong_end(&ended, expected, probe.named()),
    }
}

fn wrong_end(ended: &Ended, expected: i32, named: Option<&str>) -> Option<String> {
    if let Some(bye) = &ended.bye {
        return Some(format!("the worker sent `bye` ({bye}), which is only for a clean shutdown"));
    }
    if ended.exit != crate::evidence::event::Exit::Code(expected) {
        let said = ended.words();
        return Some(format!("the worker ended with {}, expected {expected}{said}", ended.exit));
    }
    let named = named?;
    let silent = !ended.log.contains(named);
    silent.then(|| format!("stderr does not mention `{named}`{}", ended.words()))
}

/// What of a worker's first message is otherwise than in its manifest.
fn difference(first: &FromWorker, manifest: &Manifest) -> Option<String> {
    let FromWorker::Hello { protocol, language, clients, capabilities } = first else {
        return Some(format!("the first message is not `hello`: {first:?}"));
    };
    if *protocol != PROTOCOL_VERSION {
        return Some(format!(
            "the worker uses protocol version {protocol}, expected {PROTOCOL_VERSION}"
        ));
    }
    if *language != manifest.language {
        let own = &manifest.language;
        return Some(format!(
            "the worker reports language `{language}`, but the manifest declares `{own}`"
        ));
    }
    for (broker, client) in &manifest.clients {
        let Some(loaded) = clients.get(broker) else {
            return Some(format!(
                "the worker reports no client for {broker}, but the manifest declares one"
            ));
        };
        let said = (&loaded.library, &loaded.version);
        if said != (&client.library, &client.version) {
            let (library, version) = said;
            let pin = format!("{} {}", client.library, client.version);
            return Some(format!(
                "the worker loaded {library} {version}, but the manifest declares {pin}"
            ));
        }
        let mut said = capabilities.get(broker).cloned().unwrap_or_default();
        let mut promised = client.capabilities.clone();
        said.sort();
        promised.sort();
        if said != promised {
            let (said, promised) = (said.join(", "), promised.join(", "));
            return Some(format!(
                "the worker reports capabilities [{said}] on {broker}, but the manifest declares \
                 [{promised}]"
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests;
