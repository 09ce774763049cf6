//! What to do about an inconclusive cell.

use crate::checks::FindingResult;
use crate::names::Cause;
use crate::names::identity::TRY_PROPERTY;
use crate::names::setting_names::SettingNames;
use crate::names::setup_failure::SetupFailure;
use crate::verdict::CellReport;

/// The next step for an inconclusive cell.
///
/// A unit records its servers' versions before it starts any worker. Once it has, the engine and
/// the images are known to work, so `doctor` has nothing to add.
pub(in crate::reports) fn next_step_for_cell(cell: &CellReport) -> Option<&'static str> {
    if let Some(failure) = cell.notes.setup_failure {
        return Some(next_step_for_setup(failure));
    }
    if cell.ran_wrong_client() {
        return Some(
            "give each checkout its own environment or build, and start the service by a path \
             inside it, such as `.venv/bin/python`",
        );
    }
    let servers_started = cell.server_attested.is_some() || cell.database_attested.is_some();
    let is_generated = SettingNames::of_property(&cell.property) == SettingNames::FLAGS;
    cell.cause.map(|cause| match cause {
        Cause::Deadline if is_generated => {
            "the consumer did not finish in time; read its log under logs/ in the output \
             directory, and raise --timeout if it is only slow"
        }
        Cause::NothingExamined | Cause::BaselineFailed if cell.property == TRY_PROPERTY => {
            "fix the problem given in the reason; the service's output is under logs/ in the \
             output directory"
        }
        Cause::NothingExamined if lacks_feature(cell) => {
            "the run did not use the feature; check the client options, or lower --jobs"
        }
        Cause::FaultNotLanded if cell.property == TRY_PROPERTY => {
            "the fault injection was not confirmed; read its receipt, then repeat the scenario \
             with --only"
        }
        Cause::Environment if !servers_started => {
            "the servers could not be set up; run `ackproof doctor`, then read the server logs \
             under logs/ in the output directory"
        }
        _ => next_step_for_cause(cause),
    })
}

fn next_step_for_setup(failure: SetupFailure) -> &'static str {
    match failure {
        SetupFailure::ImageBuild => {
            "an image could not be built; run the `docker build` command in the reason, and fix \
             the error that it prints"
        }
        SetupFailure::ComposeImage => {
            "pull or build that image, or name another one in a second Compose file"
        }
        SetupFailure::TransactionDenied => {
            "grant Write on transactional ids with the cluster file's `prefix` (`ap-` by default)"
        }
        SetupFailure::RejectedSetting => {
            "correct or remove that setting in the file of --server-config, or in the scenario"
        }
        SetupFailure::NoPowerControl => "use an engine that runs as root, and has loop devices",
        SetupFailure::ClientFetch => {
            "pin a published version of the client, and check that your package mirror serves it"
        }
    }
}

pub(crate) fn next_step_for_cause(cause: Cause) -> &'static str {
    match cause {
        Cause::WrongVersion => {
            "the running version differs from the pin; compare the pinned and attested versions, \
             then pull or build the pinned image, or update pins.yaml"
        }
        Cause::Oom => {
            "a process ran out of memory; give the container engine more memory, or reduce \
             parallelism with --jobs 1"
        }
        Cause::Environment => {
            "fix the worker, program or server problem given in the reason; their logs are under \
             logs/ in the output directory"
        }
        Cause::Toolchain => {
            "the worker could not be built or started; run `ackproof doctor` to check its toolchain"
        }
        Cause::RunnerError => {
            "if the worker rejected an unsupported option or keyword, unset it in \
             `client_options` or declare the capability in `needs`; if it violated the \
             protocol, fix the worker (docs/conformance/workers.md); otherwise this is an \
             ackproof bug: rerun the cell with --keep and report it with its history"
        }
        Cause::DamagedEvidence => {
            "the evidence is missing, truncated or was modified after the run; restore the \
             original output directory, or rerun the cell"
        }
        Cause::HealNotVerified => {
            "recovery from the fault was not confirmed, so later results are invalid; read the \
             fault's receipt and the server log"
        }
        Cause::BaselineFailed => {
            "the fault-free baseline failed, so the results with faults prove nothing; fix the \
             baseline first"
        }
        Cause::FaultNotLanded => {
            "the fault injection was not confirmed; check that the worker reaches the failpoint \
             for that event, then run the cell alone"
        }
        Cause::Deadline => {
            "the scenario exceeded `limits.deadline_s`, and the `settled` check shows what was \
             pending; raise the deadline, or shorten the timeouts in the workers' `options`"
        }
        Cause::ControlNotCaught => {
            "the checks missed a deliberate defect, so a pass would prove nothing; read the \
             negative control's finding and history"
        }
        Cause::NothingExamined => {
            "a check had no data; confirm that the workload ran and that the required broker and \
             database reads completed"
        }
        Cause::Cancelled => {
            "an interrupt or --fail-fast stopped the run before this cell finished; run \
             `ackproof rerun` to complete it"
        }
    }
}

/// The first undecided check gives a cell its reason.
fn lacks_feature(cell: &CellReport) -> bool {
    let mut findings = cell.findings.iter();
    let undecided = findings.find(|finding| finding.result == FindingResult::Indeterminate);
    undecided.is_some_and(|finding| finding.check == "exercised")
}
