//! The types and signatures that 0.2.0 added to `verdict` and `reports`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use ackproof::evidence::History;
use ackproof::names::Outcome;
use ackproof::plan::{Cell as PlanCell, Plan};
use ackproof::reports::client_comparison::{ClientComparison, ComparisonRow};
use ackproof::reports::conformance::{Conformance, Implementation};
use ackproof::reports::console::Style;
use ackproof::reports::diff::{
    Aspect, Budget, Budgets, Cell, Diff, DiffOptions, Report, Run, RunBasis, RunDifference,
};
use ackproof::reports::progress::{Progress, ProgressEvent};
use ackproof::verdict::client_behaviour::ClientBehaviour;
use ackproof::verdict::crash_map::CrashWindow;
use ackproof::verdict::{RunRecord, RunReport};
use ackproof::{reports, verdict};

open_enums! {
    ProgressEvent { CellJudged { verdict: _ } }
}

constants! {
    reports::HTML_FILE: &str;
    reports::JSON_FILE: &str;
    reports::JUNIT_FILE: &str;
    reports::SUMMARY_FILE: &str;
    reports::client_comparison::COMPARISON_VERSION: u32;
    reports::conformance::CONFORMANCE_FILE: &str;
}

functions! {
    ClientComparison::from_rows(Vec<(String, String, ComparisonRow)>) -> ClientComparison;
    Conformance::from_report(&RunReport, &str, Implementation) -> Conformance;
    Implementation::validate(&Implementation) -> Result<(), String>;
    Style::for_stream(&io::Stdout) -> Style;
    Budgets::with_defaults(&[Budget]) -> Budgets;
    Cell::metric(&Cell, &str) -> Option<u64>;
    Diff::compare(&Report, &Report, &DiffOptions) -> Diff;
    Run::differences_from(&Run, RunBasis, &BTreeSet<Aspect>) -> Vec<RunDifference>;
    RunDifference::describe(&RunDifference) -> String;
    Progress::show(&Progress, &ProgressEvent);
    RunReport::counts_as_failure(&RunReport, Outcome) -> bool;
    ClientBehaviour::from_history(&History) -> ClientBehaviour;
    ClientBehaviour::labelled_values(&ClientBehaviour) -> [(&'static str, String); 7];
    CrashWindow::describe_start(&CrashWindow) -> String;
    CrashWindow::describe_end(&CrashWindow) -> String;
    reports::conformance::comparison_table(&[Conformance]) -> String;
    reports::json::to_pretty_string(&u8) -> io::Result<String>;
    verdict::cell_has_failed(
        &Plan, &PlanCell, &RunRecord, &BTreeMap<String, Result<History, String>>
    ) -> bool;
    verdict::command::shell_quote(&str) -> String;
    verdict::command::without_selection_options(&[String]) -> Vec<String>;
}

iterators! {
    Cell::metrics(&Cell) -> (&String, Option<u64>);
    reports::file_names() -> &'static str;
}
