//! The always-on `links_only` check: samples of the kernel's socket tables must show that workers
//! connect only through the runner's proxies. Otherwise a fault at a proxy would prove nothing.

use std::collections::BTreeSet;

use crate::checks::finding::{Tally, format_count};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::EvidenceSource;

/// The exit reason of a worker that finished its work, as opposed to being stopped.
const DONE: &str = "done";

/// The `links_only` check. It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinksOnly;

impl Check for LinksOnly {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = String::from("every sampled worker socket to go through a proxy");
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Wire);
        let mut proxied_sockets = 0;
        let mut sampled = BTreeSet::new();
        for event in history.events() {
            let Event::Sockets { process, through_links, direct, .. } = event else { continue };
            tally.count_item();
            proxied_sockets += u64::from(*through_links);
            if *through_links > 0 || !direct.is_empty() {
                sampled.insert(process);
            }
            if !direct.is_empty() {
                tally.fail_check(format!("{process} connected directly to {}", direct.join(", ")));
            }
        }
        for process in processes_requiring_sample(history).difference(&sampled) {
            tally.mark_check_undecided(format!("no connection from {process} was sampled"));
        }
        tally.finish(format!("{} through proxies", format_count(proxied_sockets, "socket")))
    }
}

/// The processes that were running when the runner took samples: those that triggered a fault, and
/// those still working when the unit began to settle. A short-lived process is exempt, and so is
/// one that had finished its work, because a JVM lingers for a while without connections.
fn processes_requiring_sample(history: &History) -> BTreeSet<&Process> {
    let mut required: BTreeSet<&Process> = BTreeSet::new();
    let mut working: BTreeSet<&Process> = BTreeSet::new();
    let mut is_settling = false;
    for event in history.events() {
        match event {
            Event::WorkerStarted { process, .. } => {
                working.insert(process);
            }
            Event::ClaimBye { process, reason, .. } if reason == DONE => {
                working.remove(process);
            }
            Event::Settle { .. } => is_settling = true,
            Event::WorkerExited { process, signalled_by_us, .. } => {
                let was_working = working.remove(process);
                // A process that exits by itself can do so between two samples.
                if was_working && is_settling && signalled_by_us.is_some() {
                    required.insert(process);
                }
            }
            Event::Fault(step) => {
                if let FaultStage::Triggered { process: Some(process), .. } = &step.stage {
                    required.insert(process);
                }
            }
            _ => {}
        }
    }
    required.extend(working);
    required
}
