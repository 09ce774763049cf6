//! Released names of the methods in `checks`.

use crate::checks::disposition::EventAccount;
use crate::checks::queries::EffectAmount;
use crate::checks::{Bound, CheckSpec, ExtraEvidence, Pin, PinSubject};
use crate::evidence::event::{AuditRow, Process};
use crate::names::Role;

impl CheckSpec {
    pub fn needs(&self) -> Option<ExtraEvidence<'_>> {
        self.extra_evidence()
    }
}

impl Pin {
    pub fn of_client<'a>(
        pins: &'a [Self],
        process: &Process,
        role: Option<Role>,
    ) -> Option<&'a Self> {
        Self::for_process(pins, process, role)
    }
}

impl PinSubject {
    pub fn is_called(&self, name: &str) -> bool {
        self.has_name(name)
    }
}

impl Bound {
    pub fn admits(self, number: u64) -> bool {
        self.allows(number)
    }

    pub fn needs_some(self) -> bool {
        self.excludes_zero()
    }
}

impl EventAccount {
    pub fn waits_dead(&self) -> bool {
        self.is_dead_lettered()
    }
}

impl EffectAmount {
    pub fn of(row: &AuditRow) -> Option<Self> {
        Self::from_audit_row(row)
    }
}
