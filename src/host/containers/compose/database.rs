//! The PostgreSQL services of a project that the service under test uses. One server stands for all
//! of them, with the image of the first, and the settings and init scripts of each.

mod files;
pub(crate) mod seed;
mod settings;

use std::collections::BTreeMap;
use std::path::Path;

use self::files::{MountedFiles, Source, init_files, mounted_files};
use super::error::ComposeError;
use super::project::{Build, Project, Service};
use crate::evidence::secrets::{register, register_process};
use crate::suite::definition::program::ServiceSpec;

/// The variables of the official image, and then Bitnami's.
const USER_VARIABLES: [&str; 2] = ["POSTGRES_USER", "POSTGRESQL_USERNAME"];
const DATABASE_VARIABLES: [&str; 2] = ["POSTGRES_DB", "POSTGRESQL_DATABASE"];
const PASSWORD_VARIABLES: [&str; 2] = ["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"];
/// The init scripts besides plain SQL.
const OTHER_SCRIPTS: [&str; 4] = [".sh", ".sql.gz", ".sql.xz", ".sql.zst"];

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
    pub(super) fn of(project: &Project, services: &[&Service]) -> Result<Self, ComposeError> {
        let mut servers = Vec::new();
        let mut service_by_database = BTreeMap::new();
        for &service in services {
            let files = mounted_files(project, service);
            let server = PostgresService { service: service.clone(), files };
            let user = server.value_of(USER_VARIABLES).unwrap_or_else(|| String::from("postgres"));
            let database = server.value_of(DATABASE_VARIABLES).unwrap_or_else(|| user.clone());
            let names = ServiceSpec {
                database_name: Some(database.clone()),
                database_user: Some(user),
                ..ServiceSpec::default()
            };
            if let Some(problem) = names.validation_error(false) {
                return Err(ComposeError::DatabaseNames(problem));
            }
            if let Some(other) = service_by_database.insert(database, &service.name) {
                return Err(ComposeError::SameDatabase(other.clone(), service.name.clone()));
            }
            servers.push(server);
        }
        if servers.is_empty() {
            return Err(ComposeError::NoDatabase);
        }
        // An image with extensions can also serve the databases of a plain one.
        servers.sort_by_key(|server| official_tag(&server.service).is_some());
        Ok(Self { servers })
    }

    /// The service whose image the server runs.
    pub(crate) fn first_service(&self) -> &Service {
        &self.servers[0].service
    }

    /// The first server's init scripts that are plain SQL, in their order.
    pub(crate) fn sql_scripts(&self) -> Vec<String> {
        let mut files = init_files(&self.servers[0].files);
        files.retain(|name, _| name.ends_with(".sql"));
        files.values().map(|path| path.display().to_string()).collect()
    }

    /// Whether [`Self::sql_scripts`] are the whole set-up.
    pub(crate) fn has_only_sql_scripts(&self) -> bool {
        let [server] = self.servers.as_slice() else { return false };
        let is_other = |name: &String| OTHER_SCRIPTS.iter().any(|suffix| name.ends_with(suffix));
        server.service.build.is_none()
            && server.files.values().all(|source| matches!(source, Source::Host(_)))
            && !init_files(&server.files).keys().any(is_other)
    }

    pub(super) fn register_secrets(&self) {
        for server in &self.servers {
            let mut variables = server.service.owned_variables();
            variables.extend(server.service.build.iter().flat_map(Build::arguments));
            register_process(&[], &variables);
            register(&server.value_of(PASSWORD_VARIABLES).unwrap_or_default());
            files::register_seeds(&server.files);
        }
    }
}

/// For a dependency that runs as the project declares it, such as MySQL.
pub(super) fn register_seeds(project: &Project, service: &Service) {
    files::register_seeds(&mounted_files(project, service));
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

    fn settings_of(services: Value) -> Result<DatabaseSettings, ComposeError> {
        let project = Project::parse(&json!({"services": services}).to_string())?;
        DatabaseSettings::of(&project, &Vec::from_iter(project.services.values()))
    }

    #[test]
    fn servers_are_merged_unless_their_databases_have_one_name() {
        let mut services = json!({"a": {"image": "postgres:17"}, "b": {"image": "acme/postgres"}});
        let error = settings_of(services.clone()).err().expect("a refusal").to_string();
        assert!(error.contains("(a, b) with the same database name"), "{error}");
        services["b"]["environment"] = json!({"POSTGRES_USER": "maps"});
        assert_eq!(settings_of(services).expect("settings").first_service().name, "b");
    }

    #[test]
    fn sql_scripts_cannot_stand_for_a_shell_script() {
        let folder = tempfile::tempdir().expect("a folder");
        let target = "/docker-entrypoint-initdb.d";
        let volume = json!({"type": "bind", "source": folder.path(), "target": target});
        let settings = settings_of(json!({"db": {"volumes": [volume]}})).expect("settings");
        for (name, expected) in [("2.sql", true), ("1.sql", true), ("a.md", true), ("3.sh", false)]
        {
            std::fs::write(folder.path().join(name), "").expect("written");
            assert_eq!(settings.has_only_sql_scripts(), expected, "{name}");
        }
        let paths = ["1.sql", "2.sql"].map(|name| folder.path().join(name).display().to_string());
        assert_eq!(settings.sql_scripts(), paths);
    }

    #[test]
    fn a_name_of_the_runner_is_refused() {
        let services = json!({"db": {"environment": {"POSTGRES_DB": "ackproof"}}});
        assert!(
            settings_of(services).is_err_and(|error| error.to_string().ends_with("is reserved"))
        );
    }
}
