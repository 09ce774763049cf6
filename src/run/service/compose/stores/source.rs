//! All stores of a unit's Compose project, as one effect source.

use std::sync::atomic::Ordering;

use async_trait::async_trait;

use super::server::ProxiedServer;
use super::servers_of;
use crate::checks::service::StateSpec;
use crate::checks::service::sources::store_alias;
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::names::Cause;
use crate::run::unit::context::{UnitContext, abort};
use crate::servers::effects::EffectSource;
use crate::servers::effects::postgres::queries::QueryOutcome;
use crate::suite::definition::compose::container_placeholder;

pub(crate) struct StoreTables<'a>(pub &'a UnitContext);

#[async_trait]
impl EffectSource for StoreTables<'_> {
    async fn provision(&self) -> Result<(), EnvError> {
        for server in servers_of(self.0) {
            server.attach_by_port().map_err(|e| EnvError::new("cannot open a tunnel", e))?;
            for attached in server.stores() {
                // An error matters only once a service has written to the store.
                let _ = server.prepare(&attached).await;
            }
        }
        Ok(())
    }

    async fn start_recording(&self) -> Result<(), EnvError> {
        let unit = &self.0.unit;
        for server in servers_of(self.0) {
            // A probe states which part of its store counts.
            let is_probed = unit.services().any(|service| service.has_probe_of(server.name()));
            let is_read = unit.state_check().is_some() && !is_probed;
            server.observer.is_recording.store(is_read, Ordering::SeqCst);
        }
        self.provision().await
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        self.read(None).await
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        self.read(Some(check)).await
    }

    async fn release(&self) {
        for server in servers_of(self.0) {
            for attached in server.stores() {
                attached.store.release().await;
            }
        }
    }
}

impl StoreTables<'_> {
    /// Tries an `expect` query on each written store, until one understands it. `outcome` is that
    /// of PostgreSQL.
    pub(crate) async fn run_query(
        &self,
        statement: &str,
        max_rows: u64,
        mut outcome: QueryOutcome,
    ) -> Result<QueryOutcome, EnvError> {
        for server in servers_of(self.0) {
            for attached in server.stores() {
                if outcome.may_be_misdirected() && server.observer.is_written() {
                    let next = attached.store.run_query(statement, max_rows).await?;
                    outcome = outcome.followed_by(next);
                }
            }
        }
        Ok(outcome)
    }

    /// The tables have their rows only if there is a `check`.
    async fn read(&self, check: Option<&StateSpec>) -> Result<Vec<Table>, EnvError> {
        let mut servers = servers_of(self.0);
        servers.retain(|server| server.observer.is_recording.load(Ordering::SeqCst));
        let mut tables = Vec::new();
        for server in servers {
            let earlier_tables = tables.len();
            for attached in server.stores() {
                let read = match (server.prepare(&attached).await, check) {
                    (Err(error), _) => self.accept_unreadable(&server, &error).map(|()| Vec::new()),
                    (Ok(()), Some(check)) => attached.store.snapshot(check).await,
                    (Ok(()), None) => attached.store.activity().await,
                };
                if read.is_ok() || server.observer.is_written() {
                    for mut table in read? {
                        table.aliases.push(store_alias(server.name()));
                        tables.push(table);
                    }
                }
            }
            if tables.len() == earlier_tables {
                tables.extend(check.and_then(|check| ignored_empty_store(check, server.name())));
            }
        }
        Ok(match self.0.unit.state_check() {
            Some(check) => check.mark_dead_letter_tables(tables),
            None => tables,
        })
    }

    /// Makes the unit inconclusive, unless the store has no effects or a probe may read them.
    fn accept_unreadable(&self, server: &ProxiedServer, error: &EnvError) -> Result<(), EnvError> {
        let context = self.0;
        let may_be_probed = context.unit.services().any(|service| service.has_probe_on_host());
        if may_be_probed || !server.observer.is_written() {
            return Ok(());
        }
        let place = format!("Compose service `{}`", server.name());
        let container = container_placeholder(server.name());
        let detail = format!("cannot read its state ({error}); add a probe that uses {container}");
        if context.progress().halt_reason().is_none() {
            abort(context, Cause::Environment, &place, detail.clone());
        }
        Err(EnvError::new(place, detail))
    }
}

/// Stands for a store without tables that `ignore` names, because a name that matches no recorded
/// table is refused as misspelt.
fn ignored_empty_store(check: &StateSpec, server: &str) -> Option<Table> {
    let table = Table {
        schema: server.to_owned(),
        name: String::from("(empty)"),
        aliases: vec![store_alias(server)],
        ..Table::default()
    };
    check.ignores(&table).then_some(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_store_has_a_table_only_if_it_is_ignored_by_its_name() {
        let table_for = |selector: &str| {
            let check = StateSpec { ignore: vec![selector.to_owned()], ..StateSpec::default() };
            ignored_empty_store(&check, "valkey")
        };
        let table = table_for("container:valkey").expect("a table");
        assert_eq!(table.resolve_selector("container:valkey"), Some(String::new()));
        assert_eq!(table.writes, 0);
        assert_eq!(table_for("container:valky"), None);
        assert_eq!(table_for("payments"), None);
    }
}
