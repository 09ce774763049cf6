//! The `repeat` key, which runs a scenario several times and judges its pass rate.
//! Repetitions are not retries: every failed run counts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Repeats a scenario whose result depends on timing even with failpoints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RepeatSpec {
    /// Number of runs. Each run has its own seed.
    #[schemars(range(min = 2, max = 1000))]
    pub runs: u32,
    /// Minimum number of runs in which all checks must pass. The report also gives the pass rate
    /// that this establishes with 95 percent confidence.
    #[schemars(range(min = 1, max = 1000))]
    pub at_least: u32,
    /// Base seed from which each run's seed is derived. Defaults to `--seed`.
    #[schemars(range(max = 9_007_199_254_740_991_u64))]
    pub seed: Option<u64>,
}
