//! Explains the risks and warnings that reports show for a service.

use super::catalogue;
use crate::checks::service::risks::Risk;
use crate::checks::service::risks::policy::Consequence;
use crate::checks::service::warnings::WarningKind;
use crate::reports::service::risks::advice;
use crate::suite::loading::notation::is_same_keyword;

pub(super) fn names() -> Vec<&'static str> {
    // Only older runs have that warning, and the risk of its name explains it.
    let warnings = WarningKind::ALL.into_iter().filter(|kind| *kind != WarningKind::ChangedBody);
    Risk::ALL.map(Risk::name).into_iter().chain(warnings.map(WarningKind::name)).collect()
}

/// Explains a risk or a warning. Also takes the spelling of JSON and JUnit reports, such as
/// `risk.tombstone`.
pub(super) fn explain(word: &str) -> Option<String> {
    let name = match word.split_once('.') {
        Some(("risk" | "allow" | "deny" | "warning", name)) => name,
        _ => word,
    };
    let risk = Risk::ALL.into_iter().find(|risk| is_same_keyword(risk.name(), name));
    let warning = WarningKind::ALL.into_iter().find(|kind| is_same_keyword(kind.name(), name));
    risk.map(explain_risk).or(warning.map(explain_warning))
}

fn explain_risk(risk: Risk) -> String {
    let name = risk.name();
    let advice = advice(risk);
    let default = match risk.default_consequence() {
        Consequence::Fails => format!("It fails a run, unless you pass `--allow {name}`."),
        Consequence::Asks => {
            format!("A run is inconclusive until you pass `--allow {name}` or `--deny {name}`.")
        }
        _ => format!("A team may accept this, so it fails a run only with `--deny {name}`."),
    };
    let lines = [
        format!("{name}  (risk)"),
        format!("observed: {}", advice.headline),
        format!("fix: {}", advice.fix),
        default,
    ];
    lines.join("\n  ") + "\n" + &catalogue::risk_details(risk)
}

fn explain_warning(kind: WarningKind) -> String {
    let meaning = match kind {
        WarningKind::Crash => "A process of the service crashed without any fault.",
        WarningKind::RefusedRequest => "A statement or an HTTP request failed without any fault.",
        WarningKind::UnfinishedWork => "Without any fault, a valid event went to the DLQ.",
        WarningKind::ChangedBody => {
            "A request repeated an idempotency key with another body, which real APIs reject."
        }
        WarningKind::Batching => {
            "A part of the state depends on batching or on the order across keys, and is left out."
        }
    };
    format!("{}  (warning)\n  {meaning}\n  It does not change the exit code.\n", kind.name())
}
