//! Drafts a service file from a Compose project and the files of its repository. Everything that
//! the Compose file does not state is a guess, and a comment gives its reason.

mod addresses;
mod messages;
mod probes;
mod repository;
#[cfg(test)]
mod tests;
mod topics;
mod writer;

use std::path::{Path, PathBuf};

use self::repository::Repository;
use self::topics::Topics;
pub(super) use self::writer::Draft;
use crate::containers::compose::kind::ServiceKind;
use crate::containers::compose::project::{Condition, Project, Service};
use crate::effects::postgres::migrations;

const SCHEMA_FOLDERS: [&str; 5] = ["migrations", "migration", "schema", "sql", "db"];
const SCHEMA_FILES: [&str; 3] = ["schema.sql", "structure.sql", "init.sql"];
const MIGRATION_WORDS: [&str; 4] = ["migrat", "alembic", "flyway", "liquibase"];
const CREDENTIAL_WORDS: [&str; 6] = ["key", "secret", "token", "password", "pwd", "credential"];

/// The service that is being described.
struct Subject<'a> {
    project: &'a Project,
    service: &'a Service,
    repository: Repository,
}

/// `root` is the directory of the service file, to which all paths in it are relative.
pub(super) fn draft(
    project: &Project,
    compose_files: &[String],
    service_name: Option<&str>,
    root: &Path,
) -> Result<Draft, String> {
    let service = match service_name {
        Some(name) => project.service(name)?,
        None => guess_service(project)?,
    };
    if service.kind() != ServiceKind::Other {
        let name = &service.name;
        return Err(format!("`{name}` is a broker or a database: pass the consumer as --service"));
    }
    let subject =
        Subject { project, service, repository: Repository::scan(root, project, service) };
    let mut draft = Draft::new();
    draft.set("compose", compose_files);
    if service_name.is_none() {
        draft.guess("of all services, this one looks most like your consumer");
    }
    draft.set("service", &[&service.name]);
    add_broker(&mut draft, &subject);

    let mut topics = Topics::guess(&subject);
    let schemas = messages::match_schemas(&subject, &topics);
    topics.put_events_first(&schemas);
    topics.add_to(&mut draft);
    add_database_schema(&mut draft, &subject);
    messages::add_messages(&mut draft, &subject, &topics, &schemas);
    messages::add_schemas(&mut draft, &subject, &schemas);
    addresses::add_endpoints(&mut draft, &subject);
    probes::add_probes(&mut draft, &subject);
    Ok(draft)
}

fn guess_service(project: &Project) -> Result<&Service, String> {
    let mut candidates: Vec<&Service> = project.services.values().collect();
    candidates.retain(|service| service.kind() == ServiceKind::Other);
    let best = candidates.iter().map(|service| consumer_score(project, service)).max();
    candidates.retain(|service| Some(consumer_score(project, service)) == best);
    match candidates.as_slice() {
        [] => {
            Err(String::from("the Compose file has only brokers and databases: add your consumer"))
        }
        [service] => Ok(*service),
        _ => {
            let names: Vec<&str> = candidates.iter().map(|service| service.name.as_str()).collect();
            Err(format!("cannot tell the consumer among {}: pass --service NAME", names.join(", ")))
        }
    }
}

/// A tool such as Kafka UI also uses the broker, but is not built from the repository.
fn consumer_score(project: &Project, service: &Service) -> u32 {
    let has_variable = |word: &str| service.variables().any(|(name, _)| has_word(name, &[word]));
    let uses_broker = project.services.values().any(|other| {
        matches!(other.kind(), ServiceKind::Broker(_)) && project.uses(service, other)
    });
    let signs = [
        (4, service.build.is_some()),
        (3, uses_broker),
        (2, has_variable("group") || has_variable("subscription")),
        (2, has_word(&service.name, &["consumer", "worker", "processor", "listener"])),
        (1, has_variable("topic")),
    ];
    signs.into_iter().filter(|(_, applies)| *applies).map(|(points, _)| points).sum()
}

fn add_broker(draft: &mut Draft, subject: &Subject) {
    if let [broker] = subject.project.brokers().as_slice() {
        draft.guess("from the image of the project's broker");
        draft.set("broker", &[broker.to_string()]);
        return;
    }
    let mentions_pulsar = subject.service.variables().any(|(_, value)| value.starts_with("pulsar"));
    draft.add_task("the project has no broker, or both kinds. Write kafka or pulsar");
    draft.set("broker", &[if mentions_pulsar { "pulsar" } else { "kafka" }]);
}

fn add_database_schema(draft: &mut Draft, subject: &Subject) {
    let is_postgres = |service: &&Service| service.kind() == ServiceKind::Postgres;
    let Some(server) = subject.project.services.values().find(is_postgres) else { return };
    let creator = table_creator(subject, server);
    match (creator, find_database_schema(&subject.repository)) {
        (Some(creator), path) => {
            draft
                .guess(&format!("{creator} creates the tables. If not, set `schema` or `migrate`"));
            draft.suggest("schema", path.as_deref().unwrap_or("migrations"));
        }
        (None, Some(path)) => {
            draft.guess("these SQL files create the tables. Remove it if the service applies them");
            draft.set("schema", &[path]);
        }
        (None, None) => {
            draft.guess("the service creates its tables. If not, set `schema` or `migrate`");
            draft.suggest("schema", "migrations");
        }
    }
}

/// The part of the project that already creates the tables.
fn table_creator(subject: &Subject, server: &Service) -> Option<String> {
    let migrates = |service: &Service| {
        let mut texts = service.arguments().chain([service.name.as_str(), service.image_name()]);
        texts.any(|text| MIGRATION_WORDS.iter().any(|word| text.contains(word)))
    };
    let is_job = |other: &&Service| {
        let dependency = subject.service.depends_on.get(&other.name);
        let is_awaited = dependency.is_some_and(|entry| entry.condition == Condition::Completed);
        let writes_tables = is_awaited && subject.project.uses(other, server);
        other.kind() == ServiceKind::Other && (writes_tables || migrates(other))
    };
    if let Some(job) = subject.dependencies().find(is_job) {
        return Some(format!("the job `{}`", job.name));
    }
    if server.volumes.iter().any(|volume| volume.target.contains("docker-entrypoint-initdb.d")) {
        return Some(format!("an init script of `{}`", server.name));
    }
    // Spring Boot applies the migrations on its class path when it starts.
    let mut sql_files = subject.repository.with_extension(&["sql"]);
    let has_resources = sql_files.any(|file| file.contains("src/main/resources/"));
    (has_resources || migrates(subject.service)).then(|| String::from("the service"))
}

fn find_database_schema(repository: &Repository) -> Option<String> {
    let mut candidates: Vec<&Path> = Vec::new();
    let sql_files = || repository.with_extension(&["sql"]).map(Path::new);
    for folder_name in SCHEMA_FOLDERS {
        let folders = sql_files().flat_map(|file| file.ancestors());
        candidates.extend(folders.filter(|folder| folder.ends_with(folder_name)));
    }
    let is_schema_file = |file: &&Path| SCHEMA_FILES.iter().any(|name| file.ends_with(name));
    candidates.extend(sql_files().filter(is_schema_file));
    candidates.dedup();
    let can_be_applied = |candidate: &&Path| {
        let path: PathBuf = repository.root.join(candidate);
        migrations::read_exact(&path.to_string_lossy()).is_ok()
    };
    candidates.into_iter().find(can_be_applied).map(|path| path.display().to_string())
}

impl<'a> Subject<'a> {
    /// The services that it names in `depends_on` or in an address.
    fn dependencies(&self) -> impl Iterator<Item = &'a Service> + use<'a> {
        let (project, service) = (self.project, self.service);
        let others = project.services.values().filter(move |other| other.name != service.name);
        others.filter(move |other| project.uses(service, other))
    }

    fn service_at(&self, host: &str) -> Option<&'a Service> {
        let project = self.project;
        project.services.values().find(|other| project.host_names(other).contains(host))
    }
}

/// The words of a name in lower case and without a plural `s`: `OrderEvents` has `order`, `event`.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for character in name.chars() {
        if previous.is_lowercase() && character.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if character.is_alphanumeric() { character } else { ' ' });
        previous = character;
    }
    let lower_case = spaced.to_lowercase();
    let singular = |word: &str| match word.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => word.strip_suffix('s').unwrap_or(word).to_owned(),
    };
    lower_case.split_whitespace().map(singular).collect()
}

/// `wanted` is spelt as [`words`] returns it.
fn has_word(name: &str, wanted: &[&str]) -> bool {
    words(name).iter().any(|word| wanted.contains(&word.as_str()))
}

/// The value of such a variable must not be written to the repository. Only the last word counts,
/// because `PASSWORD_RESET_TOPIC` names a topic.
fn is_credential(variable: &str) -> bool {
    words(variable).last().is_some_and(|word| CREDENTIAL_WORDS.contains(&word.as_str()))
}
