//! Released paths under `ackproof::reports`.

pub use crate::reports::{
    HTML_FILE as PAGE, JSON_FILE as JSON, JUNIT_FILE as JUNIT, SUMMARY_FILE as SUMMARY,
    file_names as files,
};

pub(crate) mod conformance {
    pub use crate::reports::conformance::{
        CONFORMANCE_FILE as CONFORMANCE, LevelReport as Shown, TestedRun as Tested,
        comparison_table as side_by_side,
    };
}

pub(crate) mod diff {
    pub use crate::reports::diff::{
        CellChange as Change, CellResult as Side, DiffOptions as Terms, MetricChange as Number,
        RunBasis as Basis, RunDifference as Difference,
    };
}

pub mod divergence {
    pub use crate::reports::client_comparison::{
        COMPARISON_VERSION as DIVERGENCE_VERSION, ClientComparison as Divergence,
        ComparisonRow as Row, ScenarioComparison as Scenario,
    };
}

pub(crate) mod json {
    pub use crate::reports::json::to_pretty_string as text;
}
