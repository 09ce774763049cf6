//! Plans suites, and judges a saved run.

use std::path::Path;

use ackproof::{EvidenceError, Outcome, Plan, Problem, Request};

/// `paths` has suites, a pins file and worker manifests.
pub fn plan(paths: &[&str], pin_set: &str) -> Result<Plan, Vec<Problem>> {
    let loaded = ackproof::load(paths);
    let request = Request {
        sets: vec![pin_set.to_owned()],
        manifests: loaded.manifests.iter().flat_map(|read| read.file.variants()).collect(),
        ..Request::default()
    };
    ackproof::build_plan(&loaded, &request)
}

/// `out` is the output directory of an earlier `ackproof run`.
pub fn has_passed(out: &Path) -> Result<bool, EvidenceError> {
    let report = ackproof::judge(out)?;
    Ok(report.exit_code() == 0 && report.cells.iter().any(|cell| cell.outcome == Outcome::Pass))
}
