//! The map of a sweep as a table and in words, the same in every report for people.
//! Rows and windows come in; cells of a table and sentences come out, without any markup.
//! It must never say that nothing hurts where a moment was not decided.

use super::text;
use crate::names::Outcome;
use crate::plan::{CrashPoint, Moment};
use crate::verdict::crash_map::{CrashMap, CrashRow, Harm, Window};

/// Heads of the columns.
pub const HEADS: [&str; 8] = [
    "crash point",
    "lost",
    "duplicate effect",
    "duplicate delivery",
    "conflict",
    "stuck",
    "clean",
    "time (ms)",
];
const COLUMNS: [Harm; 5] =
    [Harm::Lost, Harm::DuplicateEffect, Harm::DuplicateDelivery, Harm::Conflict, Harm::Stuck];

/// The table without its heads.
pub fn rows(map: &CrashMap) -> Vec<[String; 8]> {
    map.rows.iter().map(row).collect()
}

fn row(row: &CrashRow) -> [String; 8] {
    let mark = |is_there: bool| String::from(if is_there { "x" } else { "" });
    let clean = match row.outcome {
        Outcome::Inconclusive | Outcome::Unsupported => row.outcome.to_string(),
        _ => mark(row.harms.is_empty()),
    };
    let [lost, effect, delivery, conflict, stuck] =
        COLUMNS.map(|harm| mark(row.harms.contains(&harm)));
    let at = milliseconds(row.point.at_us);
    [moment(&row.point), lost, effect, delivery, conflict, stuck, clean, at]
}

fn moment(point: &CrashPoint) -> String {
    let side = match point.moment {
        Moment::Before => "before",
        Moment::After => "after",
    };
    format!("{side} {} ({})", text::line(&point.name(), 80), point.server)
}

fn milliseconds(us: u64) -> String {
    format!("{}.{}", us / 1000, us % 1000 / 100)
}

/// Where a crash hurts, a sentence each.
pub fn sentences(map: &CrashMap) -> Vec<String> {
    let mut sentences: Vec<String> = map.windows.iter().map(window).collect();
    let is_open =
        |row: &&CrashRow| matches!(row.outcome, Outcome::Inconclusive | Outcome::Unsupported);
    let open = map.rows.iter().filter(is_open).count();
    let all = map.rows.len();
    if sentences.is_empty() && open < all {
        let decided = all - open;
        sentences.push(format!(
            "No event was lost or processed twice at the crash points tested ({decided} of \
                 {all} selected)."
        ));
    }
    if open > 0 {
        sentences.push(format!("No verdict for {open} of {all} selected crash points."));
    }
    sentences
}

fn window(window: &Window) -> String {
    let harm = match window.harm {
        Harm::Lost => "An event is lost",
        Harm::DuplicateEffect => "An event is processed twice",
        Harm::Conflict => "An event is quarantined as a conflict",
        Harm::Stuck => "Processing stalls",
        Harm::DuplicateDelivery => "An event is delivered twice",
    };
    let (least, most) = (milliseconds(window.least_us), milliseconds(window.most_us));
    let (opens, closes) = (text::line(&window.opens(), 120), text::line(&window.closes(), 120));
    format!(
        "{harm} at each tested crash point between {opens} and {closes}, a window of {least} to \
         {most} ms."
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::ServerKind;

    fn summary(outcomes: &[Outcome]) -> Vec<String> {
        let point = CrashPoint {
            place: 1,
            server: ServerKind::Postgres,
            frame: String::from("Commit"),
            nth: 1,
            moment: Moment::Before,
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
