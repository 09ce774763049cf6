//! Learns a service's PostgreSQL databases and users from its start-up messages, and records them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{compose, launches};
use crate::evidence::event::{Event, Process};
use crate::host::env::EnvError;
use crate::host::env::round::PerRound;
use crate::names::{Cause, Role};
use crate::plan::Unit;
use crate::run::unit::context::{UnitContext, abort};
use crate::servers::effects::postgres::WORKER;
use crate::servers::effects::postgres::databases::Client;
use crate::servers::proxy::UnitConnections;
use crate::servers::proxy::login::{Admit, PendingLogin};
use crate::wire::postgres::startup::Login;

struct Logins {
    context: Weak<UnitContext>,
    /// Pairs of a database and a user.
    recorded: Mutex<BTreeSet<[Option<String>; 2]>>,
}

/// Makes the proxy pass the logins of the unit's services here.
pub(crate) fn attach(context: &Arc<UnitContext>, connections: &UnitConnections) {
    if context.unit.services().next().is_none() {
        return;
    }
    let logins = Arc::new(Logins { context: Arc::downgrade(context), recorded: Mutex::default() });
    connections.set_login_hook(Box::new(move |process, tag, address| {
        let context = logins.context.upgrade()?;
        let client = client_of(&context, process, tag)?;
        let logins = Arc::clone(&logins);
        let admit: Admit = Box::new(move |login| Box::pin(logins.admit(client, login)));
        let launch = match process {
            Some(process) => launches::of(context.supervisor(), &context.tag, process),
            None => launches::find(context.supervisor(), tag, address),
        };
        launch.has_connected.store(true, Ordering::SeqCst);
        Some(PendingLogin { admit, launch })
    }));
}

/// `None` for a client of another unit.
fn client_of(
    context: &UnitContext,
    process: Option<&Process>,
    tag: Option<&str>,
) -> Option<Client> {
    let unit_tag = tag.and_then(|tag| tag.split('/').next());
    match process {
        Some(process) => Some(Client::Service(process.clone())),
        None if unit_tag == Some(context.tag.as_str()) => Some(Client::Command),
        // A Compose unit has the server to itself.
        None => compose::of(context).map(|_| Client::Dependency),
    }
}

impl Logins {
    async fn admit(self: Arc<Self>, client: Client, requested: Login) -> Option<Login> {
        if requested.user == WORKER {
            return Some(requested);
        }
        let (sender, admitted) = oneshot::channel();
        let context = self.context.upgrade()?;
        // A fault can end the connection, which must not leave a database half prepared.
        let task = context.until_unit_ends({
            let context = Arc::clone(&context);
            Box::pin(async move {
                match self.route(&context, &client, &requested).await {
                    Ok(login) => drop(sender.send(login)),
                    Err(error) => abort(&context, Cause::Environment, &error.what, error.detail),
                }
            })
        });
        drop(context);
        tokio::spawn(task);
        admitted.await.ok()
    }

    async fn route(
        &self,
        context: &UnitContext,
        client: &Client,
        requested: &Login,
    ) -> Result<Login, EnvError> {
        let postgres = context.postgres();
        if matches!(client, Client::Service(_)) {
            self.record(context, requested);
            if requested.database == postgres.database_name() {
                claim_main_database(&context.unit, None);
            }
        }
        let has_given_name = context.unit.services().any(|service| service.database_name.is_some());
        let name = requested.database.as_str();
        let means_main = || !has_given_name && claim_main_database(&context.unit, Some(name));
        let database = postgres.admit_database(name, client, means_main).await?;
        let user = postgres.admit_user(&requested.user, client).await?;
        Ok(Login { user, database })
    }

    fn record(&self, context: &UnitContext, login: &Login) {
        let names = [&login.database, &login.user]
            .map(|name| (!context.postgres().is_generated_name(name)).then(|| name.clone()));
        let mut recorded = self.recorded.lock();
        if recorded.insert(names.clone()) {
            let [database, user] = names;
            context.recorder.record(Event::LoggedIn { database, user });
        }
    }
}

/// Whether this is the first name under which the service has asked for the main database. `None`
/// is its real name. All units follow the first one, because their tables are compared by name,
/// and a service may open its connections in any order.
fn claim_main_database(unit: &Unit, alias: Option<&str>) -> bool {
    static CLAIMS: PerRound<BTreeMap<String, Option<String>>> = PerRound::new(BTreeMap::new());
    let mut workers = unit.workers.values();
    let consumer = workers.find(|worker| worker.role == Role::Consumer && worker.program.is_some());
    let program = consumer.and_then(|worker| worker.program.as_ref());
    let program = program.or_else(|| unit.services().next());
    // Arguments can have values that differ between units, such as the port of a registry.
    let service = program.map(|own| (&own.compose, &own.image, own.command.first(), &own.schema));
    let mut claims = CLAIMS.lock();
    let first = claims.entry(format!("{service:?}")).or_insert(alias.map(str::to_owned));
    first.as_deref() == alias
}
