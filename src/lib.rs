//! A chaos and conformance test runner for Apache Kafka and Apache Pulsar.
//!
//! Use [`load`] to read suites, [`build_plan`] to resolve them into cells, and [`judge`] to
//! recompute the verdicts of a saved run. None of them needs a server or the `servers` feature.
//!
//! The source uses a few terms throughout; `docs/architecture.md` is a tour of the modules.
//!
//! - A *cell* is one scenario on one set of *pinned* versions, and has one verdict.
//! - A *unit* is one execution: the cell's subject, or a *negative control* that must fail.
//! - A *history* is a unit's recorded evidence. Checks turn it into *findings*.
//! - A *receipt* is the evidence that a fault took effect.
//!
//! ```
#![doc = include_str!("../docs/library_example.rs")]
//! ```

// The futures of a unit's phases nest deeper than the default allows in a release build.
#![recursion_limit = "256"]
#![warn(unreachable_pub)]
// Clippy also checks the library without its tests, and there it denies `unwrap`.
#![cfg_attr(test, allow(clippy::unwrap_used))]
// Only the runner uses many items of the pure modules. The full build finds what is really unused.
#![cfg_attr(
    any(checks_only, not(feature = "servers")),
    allow(dead_code, unreachable_pub, unused_imports)
)]

// The modules, lowest layer first. Each may use only those above it in this list.
mod names;

mod wire;

mod evidence;

mod checks;

// `ci/test-checks` leaves out the rest, so that a test answers soon after an edit above.
#[cfg(not(checks_only))]
mod suite;

#[cfg(not(checks_only))]
mod defects;

#[cfg(not(checks_only))]
mod plan;

#[cfg(not(checks_only))]
mod verdict;

#[cfg(not(checks_only))]
mod reports;

#[cfg(not(checks_only))]
mod saved;

#[cfg(not(checks_only))]
mod host;

#[cfg(all(feature = "servers", not(checks_only)))]
mod dependencies;

#[cfg(not(checks_only))]
mod servers;

#[cfg(all(feature = "servers", not(checks_only)))]
mod run;

#[cfg(all(feature = "servers", not(checks_only)))]
mod commands;

#[cfg(not(checks_only))]
#[doc(hidden)]
pub mod internals;

#[cfg(not(checks_only))]
#[doc(inline)]
pub use crate::{
    names::{Cause, Outcome},
    plan::{Plan, Request},
    saved::{EvidenceError, judge},
    suite::{LoadedFiles, Problem},
    verdict::{CellReport, RunReport, Summary},
};

/// Reads the suites, pins, profiles and worker manifests in these files and directories.
///
/// Unreadable files are listed in [`LoadedFiles::problems`] and rejected by [`build_plan`].
#[cfg(not(checks_only))]
pub fn load<P: AsRef<std::path::Path>>(paths: &[P]) -> LoadedFiles {
    suite::load(paths)
}

/// Validates the loaded files and resolves the request into cells and units.
///
/// # Errors
/// Returns every problem in the files or, if they are valid, in the request.
#[cfg(not(checks_only))]
pub fn build_plan(loaded: &LoadedFiles, request: &Request) -> Result<Plan, Vec<Problem>> {
    plan::build(loaded, request)
}
