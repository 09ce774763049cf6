//! Defines and renders `report.json`. Where its keys differ from the verdict's, the format has its
//! own types. Changing a field of any of them requires a new format version.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::service::result::ServiceResult;
use super::text::needs_escape;
use crate::checks::{Finding, FindingResult};
use crate::names::{BrokerKind, Cause, EvidenceSource, Level, Outcome, ServerKind};
use crate::suite::definition::control_spec::Defect;
use crate::suite::definition::manifest::MissingCapability;
use crate::verdict::crash_map::CrashMap;
use crate::verdict::{
    CellReport, ControlReport, Counts, Durations, EventAnomalies, ExpectationReport, FaultReport,
    HistoryRef, KnownReport, REPORT_VERSION, RateReport, RunInfo, RunReport, ServerRun, Summary,
};

/// The content of `report.json`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Document {
    pub version: u32,
    pub run: RunInfo,
    pub cells: Vec<CellPart>,
    pub summary: Summary,
    /// The result at each crash point. Only a sweep has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_map: Option<CrashMap>,
    /// A [`ServiceResult`]. It is only ever compared, so that of any revision can be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CellPart {
    pub id: String,
    pub scenario: String,
    pub(crate) title: String,
    pub about: String,
    pub property: String,
    /// The values of the scenario's variables and matrix axes.
    pub values: BTreeMap<String, String>,
    pub clauses: Vec<String>,
    pub(crate) level: Level,
    pub broker: BrokerPart,
    pub database: DatabasePart,
    pub client: ClientPart,
    pub worker: WorkerPart,
    pub outcome: Outcome,
    pub cause: Option<Cause>,
    pub reason: String,
    /// The expected loss, if it was observed.
    pub hazard_shown: Option<String>,
    pub unsupported: Option<MissingCapability>,
    /// The lost, duplicated and reordered events.
    #[serde(rename = "marks")]
    pub anomalies: EventAnomalies,
    pub duration_ms: u64,
    pub counts: Counts,
    /// The longest durations.
    pub ages: Durations,
    pub faults: Vec<FaultReport>,
    pub findings: Vec<FindingPart>,
    pub controls: Vec<ControlPart>,
    pub known: Vec<KnownReport>,
    pub expectations: Vec<ExpectationReport>,
    /// The pass rate. Null unless the scenario was repeated.
    pub rate: Option<RateReport>,
    pub waits: Vec<WaitPart>,
    pub histories: Vec<HistoryRef>,
    pub reproduce: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BrokerPart {
    pub name: BrokerKind,
    pub pin: String,
    pub(crate) attested: Option<String>,
    /// Null if no server was started for this pin (an existing cluster, or an unsupported cell).
    pub(crate) digest: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DatabasePart {
    pub pin: String,
    pub(crate) attested: Option<String>,
    pub(crate) digest: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPart {
    /// The client library.
    pub(crate) family: String,
    pub pin: String,
    pub(crate) attested: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkerPart {
    pub name: String,
    pub(crate) pattern: String,
    pub(crate) dead_letter_mode: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindingPart {
    pub check: String,
    pub outcome: FindingResult,
    pub examined: u64,
    pub expected: String,
    pub observed: String,
    pub events: BTreeSet<String>,
    /// The evidence source.
    pub grade: EvidenceSource,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlPart {
    pub name: String,
    pub kind: Defect,
    pub caught: bool,
    pub caught_by: String,
    pub reason: String,
    pub finding: Option<FindingPart>,
    pub history: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WaitPart {
    /// The reason for the wait.
    pub(crate) what: String,
    pub ms: u64,
}

/// The same report always gives the same bytes. No value in a report can cause an error.
pub fn render(report: &RunReport, service: Option<&ServiceResult>) -> io::Result<String> {
    to_pretty_string(&document(report, service))
}

/// Indented JSON with a final line feed. Characters that are unsafe in a terminal are escaped.
pub(crate) fn to_pretty_string(value: &impl Serialize) -> io::Result<String> {
    let json = serde_json::to_string_pretty(value)?;
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        if c == '\n' || !needs_escape(c) {
            escaped.push(c);
            continue;
        }
        for code_unit in c.encode_utf16(&mut [0; 2]) {
            let _ = write!(escaped, "\\u{code_unit:04x}");
        }
    }
    Ok(escaped + "\n")
}

pub fn document(report: &RunReport, service: Option<&ServiceResult>) -> Document {
    let run = &report.run;
    Document {
        version: REPORT_VERSION,
        run: run.clone(),
        cells: report.cells.iter().map(|cell| cell_part(cell, &run.servers)).collect(),
        summary: report.summary.clone(),
        crash_map: report.crash_map.clone(),
        service: service.map(|result| json!(result)),
    }
}

fn cell_part(cell: &CellReport, servers: &[ServerRun]) -> CellPart {
    let digest = |kind: ServerKind, pin: &str| {
        let server = servers.iter().find(|server| server.kind == kind && server.pin == pin);
        server.map(|server| server.digest.clone())
    };
    CellPart {
        id: cell.id.clone(),
        scenario: cell.scenario.clone(),
        title: cell.title.clone(),
        about: cell.about.clone(),
        property: cell.property.clone(),
        values: cell.values.clone(),
        clauses: cell.clauses.clone(),
        level: cell.level,
        broker: BrokerPart {
            name: cell.broker,
            pin: cell.server_pin.clone(),
            attested: cell.server_attested.clone(),
            digest: digest(cell.broker.into(), &cell.server_pin),
        },
        database: DatabasePart {
            pin: cell.database_pin.clone(),
            attested: cell.database_attested.clone(),
            digest: digest(ServerKind::Postgres, &cell.database_pin),
        },
        client: ClientPart {
            family: cell.client.library.clone(),
            pin: cell.client.version.clone(),
            attested: cell.client_attested.clone(),
        },
        worker: WorkerPart {
            name: cell.worker.clone(),
            pattern: cell.pattern.clone(),
            dead_letter_mode: cell.dead_letter_mode.clone(),
        },
        outcome: cell.outcome,
        cause: cell.cause,
        reason: cell.reason.clone(),
        hazard_shown: cell.hazard_shown.clone(),
        unsupported: cell.unsupported.clone(),
        anomalies: cell.anomalies.clone(),
        duration_ms: cell.duration_ms,
        counts: cell.counts.clone(),
        ages: cell.ages.clone(),
        faults: cell.faults.clone(),
        findings: cell.findings.iter().map(finding_part).collect(),
        controls: cell.controls.iter().map(control_part).collect(),
        known: cell.known.clone(),
        expectations: cell.expectations.clone(),
        rate: cell.rate.clone(),
        waits: cell.waits.iter().map(wait_part).collect(),
        histories: cell.histories.clone(),
        reproduce: cell.reproduce.clone(),
    }
}

pub(super) fn finding_part(finding: &Finding) -> FindingPart {
    FindingPart {
        check: finding.check.clone(),
        outcome: finding.result,
        examined: finding.examined,
        expected: finding.expected.clone(),
        observed: finding.observed.clone(),
        events: finding.events.clone(),
        grade: finding.grade,
    }
}

fn control_part(control: &ControlReport) -> ControlPart {
    ControlPart {
        name: control.id.clone(),
        kind: control.defect,
        caught: control.caught,
        caught_by: control.caught_by.clone(),
        reason: control.reason.clone(),
        finding: control.finding.as_ref().map(finding_part),
        history: control.history.clone(),
    }
}

fn wait_part((reason, ms): &(String, u64)) -> WaitPart {
    WaitPart { what: reason.clone(), ms: *ms }
}
