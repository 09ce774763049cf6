//! Checks that a worker follows the protocol: it sends `hello`, rejects invalid input and exits
//! when its stdin closes. Checks that need a server are scenarios in `fixtures/conformance`.

mod probed_worker;
mod start_message;

use std::fmt::{self, Display};

use probed_worker::{ProbedWorker, Termination, stderr_clause};
use serde_json::json;

use crate::evidence::event::Exit;
use crate::host::env::EnvError;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::names::BrokerKind;
use crate::run::worker::protocol::{FromWorker, LoadedClient, PROTOCOL_VERSION};
use crate::suite::definition::manifest::WorkerManifest;

/// The exit code for an invalid or unsupported request (section 1 of the protocol).
const EXIT_INVALID_REQUEST: i32 = 64;
const EXIT_INPUT_CLOSED: i32 = 74;
/// A name that no worker knows. The worker's error message must repeat it.
const BOGUS_NAME: &str = "xylophone";

/// A test of one protocol rule that every worker must follow. See `description` for the rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProtocolProbe {
    Hello,
    /// Closes stdin after `hello`.
    InputClosed,
    /// Sends a line that is not JSON.
    Garbage,
    UnknownMessage,
    UnknownField,
    UnknownPattern,
    UnknownOption,
    UnknownBehaviour,
    /// Sends a section of `start` that does not apply to the worker's role.
    NeedlessSection,
    /// Closes stdin while the worker is connecting.
    InputClosedConnecting,
}

impl ProtocolProbe {
    /// In the order in which they run.
    pub(crate) const ALL: [Self; 10] = [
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

    /// The required behaviour, for display.
    pub(crate) fn description(self) -> &'static str {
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

    /// The section of the protocol that requires it.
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

    /// The line to send after `hello`, if any.
    fn input_line(self, broker: BrokerKind) -> Option<String> {
        let mut start = start_message::start(broker);
        match self {
            Self::Hello | Self::InputClosed => return None,
            Self::Garbage => return Some(format!("{BOGUS_NAME} is not JSON")),
            Self::UnknownMessage => return Some(json!({"type": BOGUS_NAME}).to_string()),
            Self::UnknownField => start[BOGUS_NAME] = json!(true),
            Self::UnknownPattern => start["pattern"] = json!(BOGUS_NAME),
            Self::UnknownOption => start["options"] = json!({BOGUS_NAME: "1"}),
            Self::UnknownBehaviour => {
                start["behaviour"] = json!({"events": {"e-0001": [{"does": BOGUS_NAME}]}});
            }
            Self::NeedlessSection => start["workload"] = start_message::workload(),
            Self::InputClosedConnecting => {}
        }
        Some(start.to_string())
    }

    /// The name that the worker's error message must contain.
    fn expected_in_stderr(self) -> Option<&'static str> {
        match self {
            Self::UnknownMessage
            | Self::UnknownField
            | Self::UnknownPattern
            | Self::UnknownOption
            | Self::UnknownBehaviour => Some(BOGUS_NAME),
            Self::NeedlessSection => Some("workload"),
            Self::Hello | Self::InputClosed | Self::InputClosedConnecting | Self::Garbage => None,
        }
    }
}

/// The result of one probe for one broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProbeResult {
    pub(crate) probe: ProtocolProbe,
    pub broker: BrokerKind,
    /// How the worker violated the protocol. `None` if it passed.
    pub(crate) wrong: Option<String>,
}

impl Display for ProbeResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = if self.wrong.is_none() { "ok  " } else { "FAIL" };
        write!(f, "{status} {} on {}", self.probe.description(), self.broker)?;
        if let Some(violation) = &self.wrong {
            let section = self.probe.section();
            write!(f, "\n     {violation}\n     see docs/worker-protocol.md, {section}")?;
        }
        Ok(())
    }
}

/// Runs one probe on a new process with this tag. Fails only if the worker cannot be started.
pub(crate) async fn run_probe(
    spawner: &Spawner,
    program: &ProcessSpec,
    manifest: &WorkerManifest,
    (probe, broker): (ProtocolProbe, BrokerKind),
    tag: &str,
) -> Result<ProbeResult, EnvError> {
    let mut worker = ProbedWorker::start(spawner, program.clone(), tag).await?;
    let violation = match worker.first_message().await {
        Err(error) => Some(error.to_string()),
        Ok(first) => match hello_violation(&first, manifest) {
            Some(violation) => Some(violation),
            None => violation_after_hello(&mut worker, probe, broker).await,
        },
    };
    Ok(ProbeResult { probe, broker, wrong: violation })
}

async fn violation_after_hello(
    worker: &mut ProbedWorker,
    probe: ProtocolProbe,
    broker: BrokerKind,
) -> Option<String> {
    if let Some(line) = probe.input_line(broker) {
        worker.live.write_line(line);
    }
    let expected_code = match probe {
        ProtocolProbe::Hello => return None,
        ProtocolProbe::InputClosed | ProtocolProbe::InputClosedConnecting => {
            worker.live.close_input();
            EXIT_INPUT_CLOSED
        }
        _ => EXIT_INVALID_REQUEST,
    };
    match worker.wait_for_exit().await {
        Err(error) => Some(error.to_string()),
        Ok(termination) => exit_violation(&termination, expected_code, probe),
    }
}

fn exit_violation(
    termination: &Termination,
    expected_code: i32,
    probe: ProtocolProbe,
) -> Option<String> {
    let Termination { exit, bye, log } = termination;
    if let Some(bye) = bye {
        return Some(format!("the worker sent `bye` ({bye}), which is only for a clean shutdown"));
    }
    let stderr = stderr_clause(log);
    if *exit != Exit::Code(expected_code) {
        return Some(format!("the worker ended with {exit}, expected {expected_code}{stderr}"));
    }
    let name = probe.expected_in_stderr()?;
    (!log.contains(name)).then(|| format!("stderr does not mention `{name}`{stderr}"))
}

/// How a worker's first message differs from the `hello` that its manifest implies.
fn hello_violation(first: &FromWorker, manifest: &WorkerManifest) -> Option<String> {
    let FromWorker::Hello { protocol, language, clients, capabilities } = first else {
        return Some(format!("the first message is not `hello`: {first:?}"));
    };
    if *protocol != PROTOCOL_VERSION {
        return Some(format!(
            "the worker uses protocol version {protocol}, expected {PROTOCOL_VERSION}"
        ));
    }
    if *language != manifest.language {
        let declared = &manifest.language;
        return Some(format!(
            "the worker reports language `{language}`, but the manifest declares `{declared}`"
        ));
    }
    for (broker, client) in &manifest.clients {
        let Some(LoadedClient { library, version, .. }) = clients.get(broker) else {
            return Some(format!(
                "the worker reports no client for {broker}, but the manifest declares one"
            ));
        };
        if *library != client.library || *version != client.version {
            let pin = format!("{} {}", client.library, client.version);
            return Some(format!(
                "the worker loaded {library} {version}, but the manifest declares {pin}"
            ));
        }
        let mut reported = capabilities.get(broker).cloned().unwrap_or_default();
        let mut declared = client.capabilities.clone();
        reported.sort();
        declared.sort();
        if reported != declared {
            let reported = reported.join(", ");
            let declared = declared.join(", ");
            return Some(format!(
                "the worker reports capabilities [{reported}] on {broker}, but the manifest \
                 declares [{declared}]"
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests;
