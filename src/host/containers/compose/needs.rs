//! Chooses the services that a test starts beside the one under test, and their order.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::database::DatabaseSettings;
use super::error::ComposeError;
use super::jobs::JobKind;
use super::kind::ServiceKind;
use super::notes::Note;
use super::project::{Project, Service};
use super::purpose::Purpose;
use super::stack::Selection;
use super::support::{dropped_keys, refuse_unsupported, unsupported_features};
use super::words::has_word;

/// A set-up job that uses the broker may produce messages, unless it names one of these.
const PREPARED_THINGS: &str = "topic topics kafka pulsar broker db initdb dbinit database postgres";

fn describe(job: &Service) -> String {
    format!("{} {}", job.name, job.last_command().join(" "))
}

pub(super) struct Needs<'a> {
    project: &'a Project,
    selection: &'a Selection,
    /// Empty for a command on the host.
    services: Vec<&'a Service>,
    /// The services about which nothing is decided yet.
    remaining: Vec<&'a Service>,
    /// The PostgreSQL servers that are replaced and observed.
    pub databases: Vec<&'a Service>,
    pub dependencies: Vec<Service>,
    /// The jobs that the service may not need, so that their failure need not end the test.
    pub optional_jobs: BTreeSet<String>,
    pub notes: Vec<Note>,
}

impl<'a> Needs<'a> {
    pub(super) fn of(
        project: &'a Project,
        services: &[&'a Service],
        selection: &'a Selection,
    ) -> Result<Self, ComposeError> {
        let mut remaining: Vec<&Service> = project.services.values().collect();
        remaining.retain(|other| !selection.services.contains(&other.name));
        remaining.retain(|other| other.kind() == ServiceKind::Other);
        let mut needs = Self {
            project,
            selection,
            services: services.to_vec(),
            remaining,
            databases: Vec::new(),
            dependencies: Vec::new(),
            optional_jobs: BTreeSet::new(),
            notes: Vec::new(),
        };
        let for_runner = needs.take(Self::is_for_runner);
        refuse_unsupported(project, for_runner.iter().chain(services).copied())?;
        for dependency in for_runner {
            needs.add(dependency.clone());
        }
        needs.remaining.retain(|other| selection.endpoint_for(project, other).is_none());
        needs.add_used();
        needs.choose_databases();
        needs.add_jobs();
        needs.add_used();
        needs.add_leading_migration();
        Ok(needs)
    }

    fn take(&mut self, is_wanted: impl Fn(&Self, &Service) -> bool) -> Vec<&'a Service> {
        let (wanted, rest) =
            self.remaining.iter().copied().partition(|other| is_wanted(self, other));
        self.remaining = rest;
        wanted
    }

    fn add(&mut self, dependency: Service) {
        let service = dependency.name.clone();
        let features = unsupported_features(self.project, &dependency);
        if !features.is_empty() {
            self.notes.push(Note::Unsupported { service, features });
            return;
        }
        let keys = dropped_keys(self.project, &dependency);
        if !keys.is_empty() {
            self.notes.push(Note::Unprivileged { service, keys });
        }
        self.dependencies.push(dependency);
    }

    fn any_started(&self, predicate: impl Fn(&Service) -> bool) -> bool {
        self.services.iter().copied().any(&predicate) || self.dependencies.iter().any(&predicate)
    }

    fn is_named_in_files(&self, other: &Service) -> bool {
        self.services.iter().any(|service| self.project.is_named_in_files(service, other))
    }

    fn is_for_runner(&self, other: &Service) -> bool {
        let hosts = self.project.host_names(other);
        self.selection.runner_hosts.iter().any(|host| hosts.contains(host))
    }

    /// Whether `docker compose up` starts it together with the service.
    fn is_active(&self, other: &Service) -> bool {
        let mut profiles = self.services.iter().flat_map(|service| &service.profiles);
        !other.is_inactive || profiles.any(|profile| other.profiles.contains(profile))
    }

    fn uses_any(&self, client: &Service, is_wanted: impl Fn(&Service) -> bool) -> bool {
        let mut others = self.project.services.values().filter(|other| other.name != client.name);
        others.any(|other| self.project.uses(client, other) && is_wanted(other))
    }

    fn reaches(&self, client: &Service, server: &Service) -> bool {
        self.project.uses(client, server) || self.project.is_named_in_files(client, server)
    }

    /// Adds the services that the started ones use, directly or through another one.
    fn add_used(&mut self) {
        loop {
            let used = self.take(Self::is_used);
            if used.is_empty() {
                return;
            }
            for other in used {
                if self.is_only_producer(other) {
                    self.notes.push(Note::Producer { service: other.name.clone() });
                } else if self.is_replaced_migration(other) {
                    self.notes.push(Note::ReplacedMigration { service: other.name.clone() });
                } else {
                    self.add(other.clone());
                }
            }
        }
    }

    /// Whether the user's own schema takes its place, although a service waits for it.
    fn is_replaced_migration(&self, job: &Service) -> bool {
        let mut servers = self.project.services.values();
        self.selection.has_own_schema
            && job.job_kind() == Some(JobKind::Migration)
            && !self.is_for_topics(job)
            && servers.any(|one| one.kind() == ServiceKind::Postgres && self.reaches(job, one))
    }

    fn is_for_topics(&self, job: &Service) -> bool {
        self.uses_any(job, Service::is_broker) && has_word(&describe(job), "topic topics")
    }

    fn is_addressed(&self, other: &Service) -> bool {
        self.any_started(|client| self.project.has_address(client, other))
    }

    fn is_used(&self, other: &Service) -> bool {
        if other.kind() == ServiceKind::Postgres {
            return self.dependencies.iter().any(|client| self.project.uses(client, other));
        }
        if self.is_addressed(other) {
            return true;
        }
        let is_declared = |client: &Service| {
            let declared = client.depends_on.get(&other.name);
            declared.is_some_and(|found| found.required != Some(false) || self.is_active(other))
        };
        if self.any_started(is_declared) {
            return self.project.purpose(other) != Purpose::Console;
        }
        let may_be_used = if self.services.is_empty() {
            // An application of the project may be the very one that the command runs.
            let is_own = other.build.is_some()
                || self.uses_any(other, |used| used.kind() == ServiceKind::Postgres);
            let is_server = self.project.purpose(other) == Purpose::Server;
            other.published_ports().next().is_some() && (is_server || !is_own)
        } else {
            self.is_named_in_files(other)
        };
        may_be_used && self.is_active(other) && self.is_passive(other)
    }

    /// Whether it only answers requests, so that it does no harm if the service does not need it.
    fn is_passive(&self, other: &Service) -> bool {
        let is_application = |used: &Service| self.project.purpose(used) == Purpose::Application;
        let mut brokers = self.project.services.values().filter(|server| server.is_broker());
        // Mounted files are often the whole repository, and say little about one service.
        let uses_broker = brokers.any(|broker| match other.build {
            Some(_) => self.reaches(other, broker),
            None => self.project.uses(other, broker),
        });
        let needs_zookeeper =
            !uses_broker && self.uses_any(other, |used| used.kind() == ServiceKind::BrokerSupport);
        !needs_zookeeper
            && matches!(self.project.purpose(other), Purpose::Server | Purpose::Application)
            && (other.is_schema_registry() || !uses_broker)
            && !self.uses_any(other, is_application)
    }

    /// A producer that has a database may also create the tables, or relay an outbox.
    fn is_only_producer(&self, other: &Service) -> bool {
        let is_store = |used: &Service| {
            !used.is_broker()
                && used.kind() != ServiceKind::BrokerSupport
                && !used.is_schema_registry()
                && self.project.purpose(used) == Purpose::Server
        };
        other.is_named_as_producer()
            && self.project.purpose(other) == Purpose::Application
            && self.uses_any(other, Service::is_broker)
            && !self.uses_any(other, is_store)
            && !self.is_addressed(other)
            && !self.is_named_in_files(other)
    }

    /// One server cannot stand for two with the same database. Then the weaker evidence yields.
    fn choose_databases(&mut self) {
        let servers = self.project.services.values();
        let servers = servers.filter(|server| server.kind() == ServiceKind::Postgres);
        let mut ranked: Vec<(Option<Evidence>, &'a Service)> =
            servers.map(|server| (self.evidence_for(server), server)).collect();
        ranked.sort_by_key(|(evidence, _)| Reverse(*evidence));
        let Some(&(strongest, _)) = ranked.first() else { return };
        let all: Vec<&'a Service> = ranked.iter().map(|(_, server)| *server).collect();
        if strongest.is_none() {
            // The address may be built into the service's image.
            if all.len() == 1 || DatabaseSettings::of(self.project, &all).is_ok() {
                self.databases = all;
            }
            return;
        }
        for (evidence, server) in ranked {
            self.databases.push(server);
            let fits = DatabaseSettings::of(self.project, &self.databases).is_ok();
            if evidence == strongest || evidence.is_some() && fits {
                continue;
            }
            self.databases.pop();
            // It can start for a dependency, unless the service could write to it unobserved.
            if evidence <= Some(Evidence::Indirect) {
                self.remaining.push(server);
            } else {
                self.notes.push(Note::SameDatabase { service: server.name.clone() });
            }
        }
    }

    fn evidence_for(&self, server: &Service) -> Option<Evidence> {
        let is_indirect = self.dependencies.iter().any(|client| self.project.uses(client, server));
        if self.services.is_empty() {
            let ports: Vec<u16> = server.published_ports().map(|(port, _)| port).collect();
            if self.selection.database_port.is_some_and(|port| ports.contains(&port)) {
                return Some(Evidence::Address);
            }
            return (!ports.is_empty() && self.is_active(server)).then_some(Evidence::Indirect);
        }
        let has_address = self.services.iter().any(|one| self.project.has_address(one, server));
        let is_declared = self.services.iter().any(|one| one.depends_on.contains_key(&server.name));
        match (has_address, is_declared) {
            (true, _) => Some(Evidence::Address),
            (false, true) => Some(Evidence::Declared),
            _ if self.is_named_in_files(server) => Some(Evidence::InFiles),
            _ => is_indirect.then_some(Evidence::Indirect),
        }
    }

    /// Adds the jobs that `docker compose up` runs, although nothing depends on them.
    fn add_jobs(&mut self) {
        for job in self.take(Self::prepares_a_server) {
            let is_migration = job.job_kind() == Some(JobKind::Migration);
            if self.is_active(job) {
                self.optional_jobs.insert(job.name.clone());
                self.add(job.clone());
            } else if is_migration {
                self.notes.push(Note::InactiveMigration { service: job.name.clone() });
            }
        }
    }

    fn prepares_a_server(&self, job: &Service) -> bool {
        let project = self.project;
        let needs_absent_service = job.depends_on.keys().any(|name| {
            let absent = self.remaining.iter().find(|other| other.name == *name);
            self.selection.services.contains(name)
                || absent.is_some_and(|other| {
                    project.purpose(other) != Purpose::Job && !self.is_passive(other)
                })
        });
        if project.purpose(job) != Purpose::Job || needs_absent_service {
            return false;
        }
        let is_for_database = self.databases.iter().any(|server| self.reaches(job, server));
        let is_for_store = self.dependencies.iter().any(|server| {
            project.uses(job, server) && project.purpose(server) != Purpose::Telemetry
        });
        let uses_broker = self.uses_any(job, Service::is_broker);
        if is_for_database && self.selection.has_own_schema && !self.is_for_topics(job) {
            return false;
        }
        match job.job_kind() {
            Some(JobKind::Maintenance) => false,
            Some(JobKind::Migration) => is_for_database || is_for_store,
            Some(JobKind::SetUp) if uses_broker => has_word(&describe(job), PREPARED_THINGS),
            Some(JobKind::SetUp | JobKind::Seed) | None => {
                !uses_broker && (is_for_database || is_for_store)
            }
        }
    }

    /// Without a job, an API often creates the tables of its worker, just before it serves.
    fn add_leading_migration(&mut self) {
        let migrates = |started: &Service| {
            started.job_kind() == Some(JobKind::Migration) || started.leading_migration().is_some()
        };
        if self.selection.has_own_schema || self.any_started(migrates) {
            return;
        }
        let siblings = self.take(|needs, other| {
            needs.is_active(other)
                && needs.databases.iter().any(|server| needs.project.uses(other, server))
                && needs.project.purpose(other) == Purpose::Application
        });
        let mut commands = BTreeSet::new();
        for job in siblings.into_iter().filter_map(Service::leading_migration) {
            // Two runs of the same migration would race.
            let context = job.build.as_ref().map(|build| build.context.clone());
            if commands.insert((context, job.last_command())) {
                self.notes.push(Note::MigrationOnly { service: job.name.clone() });
                self.optional_jobs.insert(job.name.clone());
                self.add(job);
            }
        }
    }
}

/// Why a PostgreSQL server may be the service's, from the weakest reason to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Indirect,
    InFiles,
    Declared,
    Address,
}

/// A service comes after those that it uses, and after the jobs that prepare for it. That can form
/// a cycle, and in the end only `depends_on` counts, in which Compose allows none.
pub(super) fn in_stages(project: &Project, mut remaining: Vec<Service>) -> Vec<Vec<Service>> {
    let follows_job = |client: &Service, job: &Service| match (job.job_kind(), client.job_kind()) {
        (Some(first), Some(second)) => first < second,
        (Some(_), None) => project.purpose(client) == Purpose::Application,
        (None, _) => false,
    };
    let mut stages = Vec::new();
    while !remaining.is_empty() {
        let without_need = |needs: &dyn Fn(&Service, &Service) -> bool| -> Option<Vec<Service>> {
            let waits = |client: &Service| {
                remaining.iter().any(|other| other.name != client.name && needs(client, other))
            };
            let ready: Vec<Service> =
                remaining.iter().filter(|client| !waits(client)).cloned().collect();
            (!ready.is_empty()).then_some(ready)
        };
        let stage = without_need(&|client, other| {
            project.uses(client, other) || follows_job(client, other)
        })
        .or_else(|| without_need(&|client, other| project.uses(client, other)))
        .or_else(|| without_need(&|client, other| client.depends_on.contains_key(&other.name)))
        .unwrap_or_else(|| remaining.clone());
        remaining.retain(|service| stage.iter().all(|started| started.name != service.name));
        stages.push(stage);
    }
    stages
}
