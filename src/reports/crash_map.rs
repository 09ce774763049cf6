//! Describes the results of a crash-point sweep as table rows and sentences, without markup.
//! The console, Markdown and HTML reports share them.

use super::text::{self, escape_short};
use crate::names::{Outcome, serialized_name};
use crate::plan::CrashPoint;
use crate::verdict::crash_map::{CrashMap, CrashRow, CrashWindow, Harm};

pub(crate) const HEADINGS: [&str; 8] = [
    "crash point",
    "lost",
    "duplicate effect",
    "duplicate delivery",
    "conflict",
    "stuck",
    "clean",
    "time (ms)",
];
const HARM_COLUMNS: [Harm; 5] =
    [Harm::Lost, Harm::DuplicateEffect, Harm::DuplicateDelivery, Harm::Conflict, Harm::Stuck];

/// The table without its header.
pub(crate) fn rows(map: &CrashMap) -> Vec<[String; 8]> {
    map.rows.iter().map(format_row).collect()
}

fn format_row(row: &CrashRow) -> [String; 8] {
    let x_if = |is_set: bool| String::from(if is_set { "x" } else { "" });
    let clean = if has_verdict(row) { x_if(row.harms.is_empty()) } else { row.outcome.to_string() };
    let [lost, effect, delivery, conflict, stuck] =
        HARM_COLUMNS.map(|harm| x_if(row.harms.contains(&harm)));
    let time = format_milliseconds(row.point.at_us);
    [describe_point(&row.point), lost, effect, delivery, conflict, stuck, clean, time]
}

/// A crash point without a verdict must not be reported as harmless.
fn has_verdict(row: &CrashRow) -> bool {
    !matches!(row.outcome, Outcome::Inconclusive | Outcome::Unsupported)
}

fn describe_point(point: &CrashPoint) -> String {
    let side = serialized_name(&point.moment);
    format!("{side} {} ({})", text::escape_line_max(&point.name(), 80), point.server)
}

fn format_milliseconds(us: u64) -> String {
    format!("{}.{}", us / 1000, us % 1000 / 100)
}

/// One sentence for each window in which a crash does harm, and a count of the missing verdicts.
pub(crate) fn sentences(map: &CrashMap) -> Vec<String> {
    let mut sentences: Vec<String> = map.windows.iter().map(describe_window).collect();
    let total = map.rows.len();
    let tested = map.rows.iter().filter(|row| has_verdict(row)).count();
    if sentences.is_empty() && tested > 0 {
        sentences.push(format!(
            "No event was lost or processed twice at the crash points tested ({tested} of \
             {total} selected)."
        ));
    }
    if tested < total {
        let untested = total - tested;
        sentences.push(format!("No verdict for {untested} of {total} selected crash points."));
    }
    sentences
}

fn describe_window(window: &CrashWindow) -> String {
    let harm = match window.harm {
        Harm::Lost => "An event is lost",
        Harm::DuplicateEffect => "An event is processed twice",
        Harm::Conflict => "An event is quarantined as a conflict",
        Harm::Stuck => "Processing stalls",
        Harm::DuplicateDelivery => "An event is delivered twice",
    };
    format!(
        "{harm} at each tested crash point between {} and {}, a window of {} to {} ms.",
        escape_short(&window.describe_start()),
        escape_short(&window.describe_end()),
        format_milliseconds(window.least_us),
        format_milliseconds(window.most_us)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::ServerKind;
    use crate::plan::FrameSide;

    fn summary(outcomes: &[Outcome]) -> Vec<String> {
        let point = CrashPoint {
            place: 1,
            server: ServerKind::Postgres,
            frame: String::from("Commit"),
            nth: 1,
            moment: FrameSide::Before,
            at_us: 0,
        };
        let rows = outcomes.iter().map(|&outcome| CrashRow {
            cell: String::new(),
            point: point.clone(),
            outcome,
            harms: Default::default(),
        });
        sentences(&CrashMap { rows: rows.collect(), windows: Vec::new() })
    }

    #[test]
    fn the_summary_counts_only_crash_points_that_have_a_verdict() {
        let expected = [
            "No event was lost or processed twice at the crash points tested (1 of 3 selected).",
            "No verdict for 2 of 3 selected crash points.",
        ];
        assert_eq!(
            summary(&[Outcome::Pass, Outcome::Unsupported, Outcome::Inconclusive]),
            expected
        );
        assert_eq!(
            summary(&[Outcome::Unsupported]),
            ["No verdict for 1 of 1 selected crash points."]
        );
    }
}
