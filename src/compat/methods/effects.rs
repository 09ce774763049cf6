//! Released names of the methods in `effects`.

use std::collections::BTreeMap;

use crate::effects::payment_provider::{FirstChargeFaults, PaymentProvider};
use crate::effects::postgres::services::ServiceLogin;
use crate::effects::postgres::{EffectsDatabase, UnitDatabase};
use crate::env::{EnvError, LockWait};
use crate::evidence::event::{AuditRow, Event, Process, ReadKind};
use crate::evidence::recorder::Recorder;

impl PaymentProvider {
    pub async fn open(recorder: Recorder, faults: FirstChargeFaults) -> Result<Self, EnvError> {
        Self::start(recorder, faults).await
    }
}

impl EffectsDatabase {
    pub async fn keep_out(&self) -> Result<(), EnvError> {
        self.disconnect_workers().await
    }

    pub async fn take_in(&self, dump: &str) -> Result<(), EnvError> {
        self.restore_dump(dump).await
    }

    pub fn at(port: u16) -> Self {
        Self::connect_lazy(port)
    }

    pub async fn prepare(&self) -> Result<(), EnvError> {
        self.create_worker_role().await
    }

    pub async fn unit(
        &self,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitDatabase, EnvError> {
        self.create_unit_schema(schema, prefix, applications).await
    }
}

impl UnitDatabase {
    pub async fn orders(&self, event: &str) -> Result<u64, EnvError> {
        self.count_orders(event).await
    }

    pub async fn published(&self, application: &str, event: &str) -> Result<u64, EnvError> {
        self.count_published_rows(application, event).await
    }

    pub async fn waiting(&self, application: &str) -> Result<u64, EnvError> {
        self.count_pending_rows(application).await
    }

    pub async fn outbox_trail(&self) -> Result<Vec<Event>, EnvError> {
        self.outbox_changes().await
    }

    pub async fn watch(
        &self,
        script: &str,
        effects: &BTreeMap<String, String>,
        destination: &str,
    ) -> Result<(), EnvError> {
        self.create_audited_tables(script, effects, destination).await
    }

    pub async fn login(&self, process: &Process) -> Result<ServiceLogin, EnvError> {
        self.create_login(process).await
    }

    pub async fn tables(&self) -> Result<Vec<Event>, EnvError> {
        self.handler_rows().await
    }

    pub async fn effects(&self, event: &str, destination: &str) -> Result<u64, EnvError> {
        self.count_event_effects(event, destination).await
    }

    pub async fn effects_in_all(&self) -> Result<u64, EnvError> {
        self.count_all_effects().await
    }

    pub async fn look_up(&self, event: &str, destination: &str) -> Result<(u64, u64), EnvError> {
        self.measure_lookup(event, destination).await
    }

    pub async fn audit(&self, read_kind: ReadKind) -> Result<Vec<AuditRow>, EnvError> {
        self.audit_rows(read_kind).await
    }

    pub async fn redriven(&self) -> Result<u64, EnvError> {
        self.count_redriven_events().await
    }

    pub async fn blocked(&self) -> Result<Vec<LockWait>, EnvError> {
        self.lock_waits().await
    }

    pub async fn backends(&self) -> Result<u32, EnvError> {
        self.count_backends().await
    }
}
