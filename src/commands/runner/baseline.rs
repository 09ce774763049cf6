//! Reads the report of an earlier run, for `run --baseline` and `ackproof diff`.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::{output_dir, previous_run};
use crate::commands::stderr;
use crate::plan::Plan;
use crate::plan::fingerprint::{Fingerprints, ScenarioKey};
use crate::reports;
use crate::reports::diff::{Aspect, Diff, DiffOptions, Report, RunDifference};
use crate::saved::limit::SizeLimit;
use crate::saved::{EvidenceError, PLAN_FILE, evidence_error, parts};

const NEEDS_PLAN: &str =
    "to compare edited suites scenario by scenario, keep plan.json next to each report.json";

/// One side of a comparison.
#[derive(Debug, Clone)]
pub(crate) struct ComparedRun {
    pub(crate) report: Report,
    fingerprints: Option<Fingerprints>,
    /// Why the plan next to the report cannot be read. A missing plan is not an error.
    plan_error: Option<EvidenceError>,
}

impl ComparedRun {
    pub(crate) fn new(report: Report, plans: &[Plan]) -> Self {
        let hash = &report.run.suite_hash;
        // A copied report can lie next to the plan of another run.
        let matching = plans.iter().filter(|plan| plan.suite_hash == *hash);
        let planned: BTreeSet<&String> =
            matching.flat_map(|plan| &plan.cells).map(|cell| &cell.id).collect();
        let has_plan =
            !planned.is_empty() && report.cells.iter().all(|cell| planned.contains(&cell.id));
        let fingerprints = if has_plan {
            Some(Fingerprints::from_plans(plans))
        } else {
            Fingerprints::from_suite_hash(hash)
        };
        Self { report, fingerprints, plan_error: None }
    }

    /// Reads a `report.json`, or the one in an output directory.
    pub(crate) fn read(path: &Path) -> Result<Self, EvidenceError> {
        let path = if path.is_dir() { path.join(reports::JSON_FILE) } else { path.to_owned() };
        let text = SizeLimit::REPORT.read_json_text(&path)?;
        let report = text.parse::<Report>().map_err(|e| evidence_error(&path, e))?;
        let dir = output_dir::directory_of(&path);
        let has_plan = dir.join(PLAN_FILE).symlink_metadata().is_ok() || parts::is_merged(dir);
        // Next to a renamed report, `plan.json` can be the file of another tool.
        let expects_plan = has_plan && path.ends_with(reports::JSON_FILE);
        Ok(match parts::read_plans(dir) {
            Ok(plans) => Self::new(report, &plans),
            Err(error) => {
                let plan_error = expects_plan.then_some(error);
                Self { plan_error, ..Self::new(report, &[]) }
            }
        })
    }

    pub(crate) fn diff(&self, new: &Self, terms: &DiffOptions) -> Diff {
        for error in [&self.plan_error, &new.plan_error].into_iter().flatten() {
            stderr::message(&format!("cannot read the plan: {error}; comparing without it"));
        }
        let fingerprints = self.fingerprints.as_ref().zip(new.fingerprints.as_ref());
        if fingerprints.is_none() && self.report.run.suite_hash != new.report.run.suite_hash {
            stderr::message(NEEDS_PLAN);
        }
        Diff::with_fingerprints(&self.report, &new.report, terms, fingerprints)
    }

    fn shares_a_scenario(&self, plan: &Plan) -> bool {
        let Some(before) = &self.fingerprints else { return false };
        let now = Fingerprints::from_plans([plan]);
        let reported = self.report.cells.iter();
        let reported = reported.map(|cell| {
            ScenarioKey::from_cell_id(&cell.id, &cell.broker.name, &cell.client.family)
        });
        let planned = plan.cells.iter();
        let planned = planned.map(|cell| {
            ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library)
        });
        reported.chain(planned).any(|key| before.agree(&now, &key))
    }
}

/// The report given to `--baseline`. It is read while the command line is parsed, because the new
/// run may overwrite it.
#[derive(Debug, Clone)]
pub(crate) struct BaselineReport(pub(crate) Box<ComparedRun>);

#[derive(Debug, thiserror::Error)]
pub(crate) enum BaselineError {
    #[error(transparent)]
    UnreadableReport(#[from] EvidenceError),
    #[error("cannot read the plan: {0}; restore or remove that file")]
    UnreadablePlan(EvidenceError),
}

impl FromStr for BaselineReport {
    type Err = BaselineError;

    fn from_str(path: &str) -> Result<Self, Self::Err> {
        let run = ComparedRun::read(&last_result(Path::new(path)))?;
        if let Some(error) = run.plan_error {
            return Err(BaselineError::UnreadablePlan(error));
        }
        Ok(Self(Box::new(run)))
    }
}

/// The report at `path`, or the previous one if the last run in its directory has no result.
fn last_result(path: &Path) -> PathBuf {
    let dir =
        if path.ends_with(reports::JSON_FILE) { output_dir::directory_of(path) } else { path };
    let previous = previous_run::find(dir).map(|kept| kept.join(reports::JSON_FILE));
    let Some(previous) = previous.filter(|report| report.is_file()) else { return path.to_owned() };
    stderr::message(&format!("the last run has no result; the baseline is {}", previous.display()));
    previous
}

/// Why a plan cannot be compared with the baseline.
#[derive(Debug, thiserror::Error)]
pub(crate) struct IncomparablePlan {
    differences: Vec<RunDifference>,
    /// Whether the suites differ, and the baseline has no plan to match their scenarios by.
    needs_plan: bool,
}

impl fmt::Display for IncomparablePlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for difference in &self.differences {
            writeln!(f, "{}", difference.describe())?;
        }
        if self.needs_plan {
            writeln!(f, "{NEEDS_PLAN}")?;
        }
        f.write_str("nothing was run; run without --baseline, then use `ackproof diff --accept`")
    }
}

impl BaselineReport {
    /// Fails unless the plan has the baseline's profile and seed, and one of its scenarios.
    pub(crate) fn check_comparable(&self, plan: &Plan) -> Result<(), IncomparablePlan> {
        let baseline = &self.0;
        let planned = [
            (Aspect::Suites, plan.suite_hash.clone()),
            (Aspect::Profile, plan.profile.clone()),
            (Aspect::Seed, plan.seed.to_string()),
        ];
        let mut differences = baseline.report.run.differences_from(planned, &BTreeSet::new());
        differences.retain(|difference| {
            difference.what != Aspect::Suites || !baseline.shares_a_scenario(plan)
        });
        if differences.is_empty() {
            return Ok(());
        }
        let needs_plan =
            baseline.fingerprints.is_none() && baseline.report.run.suite_hash != plan.suite_hash;
        Err(IncomparablePlan { differences, needs_plan })
    }
}
