//! Plans a run for the existing cluster that `--cluster` describes.

use std::path::Path;

use super::select::Selected;
use crate::brokers::external::file::ClusterFile;
use crate::plan::{Request, external};
use crate::suite::Problem;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;

/// Calls `plan`. With a cluster file, pins its version first and restricts the result.
pub(super) fn select(
    file: Option<&str>,
    mut request: Request,
    plan: impl FnOnce(&Request) -> Result<Selected, Vec<Problem>>,
) -> Result<Selected, Vec<Problem>> {
    let Some(path) = file else { return plan(&request) };
    let problem = |rule: Rule, message: String| {
        vec![Problem::of_request(rule, Words::new(format!("--cluster {path}: {message}")))]
    };
    let file = ClusterFile::read(Path::new(path)).map_err(|why| problem(Rule::BadOption, why))?;
    let broker = file.broker;
    let name = format!("{broker}=");
    if let Some(pin) = request.overrides.iter().find(|pin| pin.starts_with(&name)) {
        let message = format!("the file declares the version; remove --pin {pin}");
        return Err(problem(Rule::BadPin, message));
    }
    request.overrides.push(format!("{name}{}", file.version));
    let mut selected = plan(&request)?;
    selected.plan = external::restrict(selected.plan, path, broker, &file.settings);
    if selected.plan.cells.is_empty() {
        let message = format!("no selected cell uses {broker}; change the selection");
        return Err(problem(Rule::NoCell, message));
    }
    Ok(selected)
}
