//! The limits of a scenario with `workload.script`, and access to its client options.

use std::collections::BTreeMap;

use crate::checks::spec::script::{Action, Script};
use crate::names::Role;

pub(in crate::suite) const MAX_EVENTS: u32 = 10_000;
pub(in crate::suite) const MAX_STEPS: usize = 500;

type Options = BTreeMap<String, String>;

impl Script {
    /// The options of each client. The name of its role is also its YAML key.
    pub(crate) fn options_by_role(&self) -> [(Role, &Options); 2] {
        [(Role::Producer, &self.producer), (Role::Consumer, &self.consumer)]
    }

    pub(crate) fn options_by_role_mut(&mut self) -> [(Role, &mut Options); 2] {
        [(Role::Producer, &mut self.producer), (Role::Consumer, &mut self.consumer)]
    }

    /// The total length of its `wait` steps.
    pub(in crate::suite) fn wait_steps_ms(&self) -> u64 {
        let waits = self.steps.iter().filter(|step| step.action == Action::Wait);
        waits.filter_map(|step| step.ms).map(u64::from).sum()
    }
}
