//! The PostgreSQL services of a project that the service under test uses. One server stands for all
//! of them, with the image of the first, and the settings and init scripts of each.

mod files;
pub(crate) mod seed;
mod settings;

use std::collections::BTreeMap;
use std::path::Path;

use self::files::{MountedFiles, mounted_files};
use super::project::{Project, Service};
use crate::evidence::secrets::{register, register_process};
use crate::suite::program::ProgramSpec;

/// The variables of the official image, and then Bitnami's.
const USER_VARIABLES: [&str; 2] = ["POSTGRES_USER", "POSTGRESQL_USERNAME"];
const DATABASE_VARIABLES: [&str; 2] = ["POSTGRES_DB", "POSTGRESQL_DATABASE"];
const PASSWORD_VARIABLES: [&str; 2] = ["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"];

#[derive(Clone)]
pub(crate) struct DatabaseSettings {
    /// Never empty.
    servers: Vec<PostgresService>,
}

#[derive(Clone)]
struct PostgresService {
    service: Service,
    files: MountedFiles,
}

impl DatabaseSettings {
    /// Fails if one server of the runner cannot stand for these.
    pub(super) fn of(project: &Project, services: &[&Service]) -> Result<Self, String> {
        let mut servers = Vec::new();
        let mut service_by_database = BTreeMap::new();
        for &service in services {
            let files = mounted_files(project, service);
            let server = PostgresService { service: service.clone(), files };
            let user = server.value_of(USER_VARIABLES).unwrap_or_else(|| String::from("postgres"));
            let database = server.value_of(DATABASE_VARIABLES).unwrap_or_else(|| user.clone());
            let names = ProgramSpec {
                database_name: Some(database.clone()),
                database_user: Some(user),
                ..ProgramSpec::default()
            };
            if let Some(problem) = names.validation_error(false) {
                return Err(format!("in the Compose file, {problem}"));
            }
            if let Some(other) = service_by_database.insert(database, &service.name) {
                return Err(format!(
                    "unsupported Compose feature: the service uses several PostgreSQL servers \
                     ({other}, {}) with the same database name; give each its own POSTGRES_DB",
                    service.name
                ));
            }
            servers.push(server);
        }
        if servers.is_empty() {
            return Err(String::from("the Compose file has no PostgreSQL"));
        }
        // An image with extensions can also serve the databases of a plain one.
        servers.sort_by_key(|server| official_tag(&server.service).is_some());
        Ok(Self { servers })
    }

    /// The service whose image the server runs.
    pub(crate) fn first_service(&self) -> &Service {
        &self.servers[0].service
    }

    pub(super) fn register_secrets(&self) {
        for server in &self.servers {
            let mut variables = server.service.owned_variables();
            for (name, value) in server.service.build.iter().flat_map(|build| &build.args) {
                variables.extend(value.clone().map(|value| (name.clone(), value)));
            }
            register_process(&[], &variables);
            register(&server.value_of(PASSWORD_VARIABLES).unwrap_or_default());
        }
    }
}

impl PostgresService {
    /// The first variable that is set, or the content of the file in its `_FILE` variant.
    fn value_of(&self, variables: [&str; 2]) -> Option<String> {
        variables.into_iter().find_map(|variable| {
            if let Some(value) = self.service.variable(variable) {
                return Some(value.to_owned());
            }
            let path = Path::new(self.service.variable(&format!("{variable}_FILE"))?);
            Some(self.files.get(path)?.text()?.trim_end_matches('\n').to_owned())
        })
    }
}

/// The tag, if the service runs the official image. The runner's image has the same extensions.
pub(crate) fn official_tag(service: &Service) -> Option<&str> {
    let image = service.image.as_deref().filter(|_| service.build.is_none())?;
    let short_name = image.rsplit_once("library/").map_or(image, |(_, name)| name);
    if short_name == "postgres" { Some("latest") } else { short_name.strip_prefix("postgres:") }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn settings_of(services: Value) -> Result<DatabaseSettings, String> {
        let project = Project::parse(&json!({"services": services}).to_string())?;
        DatabaseSettings::of(&project, &Vec::from_iter(project.services.values()))
    }

    #[test]
    fn servers_are_merged_unless_their_databases_have_one_name() {
        let mut services = json!({"a": {"image": "postgres:17"}, "b": {"image": "acme/postgres"}});
        let error = settings_of(services.clone()).err().expect("a refusal");
        assert!(error.contains("(a, b) with the same database name"), "{error}");
        services["b"]["environment"] = json!({"POSTGRES_USER": "maps"});
        assert_eq!(settings_of(services).expect("settings").first_service().name, "b");
    }

    #[test]
    fn a_name_of_the_runner_is_refused() {
        let services = json!({"db": {"environment": {"POSTGRES_DB": "ackproof"}}});
        assert!(settings_of(services).is_err_and(|error| error.ends_with("is reserved")));
    }
}
