//! What a service expects of the PostgreSQL server that ackproof replaces: the database's name, the
//! logins and the init scripts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use percent_encoding::percent_decode_str;
use regex::Regex;

use super::project::{Project, Service};

const INIT_FOLDER: &str = "/docker-entrypoint-initdb.d";
/// The image runs these too, and ignores all other files.
const OTHER_SCRIPTS: [&str; 4] = [".sh", ".sql.gz", ".sql.xz", ".sql.zst"];

static DATABASE_URL: LazyLock<Regex> = LazyLock::new(|| {
    let login = r"(?:(?<user>[^:/@\s]+):(?<password>[^@\s]+)@|[^:/@\s]+@)?";
    let pattern = format!(r"postgres[\w+]*://{login}(?<host>[\w.-]+)(?::\d+)?/(?<name>[\w-]+)");
    Regex::new(&pattern).expect("a constant pattern")
});

pub(crate) struct DatabaseSettings {
    pub name: String,
    /// The password of each user.
    pub logins: BTreeMap<String, String>,
    /// In the order in which the image runs them.
    pub init_scripts: Vec<PathBuf>,
    /// What only the server's own image could do to create the tables.
    pub unsupported_set_up: Vec<String>,
}

impl DatabaseSettings {
    /// `client` is the service under test. Its URL wins, because an init script can create another
    /// database and user.
    pub(super) fn of(project: &Project, server: &Service, client: &Service) -> Self {
        let files = mounted_files(project, server);
        let user = setting(server, &files, ["POSTGRES_USER", "POSTGRESQL_USERNAME"]);
        let user = user.unwrap_or_else(|| String::from("postgres"));
        let name = setting(server, &files, ["POSTGRES_DB", "POSTGRESQL_DATABASE"]);
        let mut name = name.unwrap_or_else(|| user.clone());
        let password = setting(server, &files, ["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"]);
        let mut logins = BTreeMap::from_iter(password.map(|password| (user, password)));

        let hosts = project.host_names(server);
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let mut urls = client.variables().filter_map(|(_, value)| DATABASE_URL.captures(value));
        if let Some(url) = urls.find(|url| hosts.contains(&url["host"])) {
            name = url["name"].to_owned();
            if let (Some(user), Some(password)) = (url.name("user"), url.name("password")) {
                logins.insert(decode(user.as_str()), decode(password.as_str()));
            }
        }

        let mut init_scripts = Vec::new();
        let mut unsupported_set_up = Vec::new();
        for (file_name, path) in init_files(&files) {
            if file_name.ends_with(".sql") {
                init_scripts.push(path);
            } else if OTHER_SCRIPTS.iter().any(|suffix| file_name.ends_with(suffix)) {
                unsupported_set_up.push(format!("the init script {file_name}"));
            }
        }
        if server.build.is_some() {
            unsupported_set_up.push(String::from("`build`"));
        }
        Self { name, logins, init_scripts, unsupported_set_up }
    }
}

/// The host's file or folder for each path in the container.
fn mounted_files(project: &Project, server: &Service) -> BTreeMap<PathBuf, PathBuf> {
    let binds = server.volumes.iter().filter(|volume| volume.kind == "bind");
    let binds = binds.map(|bind| (PathBuf::from(&bind.target), PathBuf::from(&bind.source)));
    binds.chain(super::mounts::secrets_and_configs(project, server)).collect()
}

/// The value of the first variable that is set, or the content of the file in its `_FILE` variant.
fn setting(
    server: &Service,
    files: &BTreeMap<PathBuf, PathBuf>,
    variables: [&str; 2],
) -> Option<String> {
    variables.into_iter().find_map(|variable| {
        if let Some(value) = server.variable(variable) {
            return Some(value.to_owned());
        }
        let path = Path::new(server.variable(&format!("{variable}_FILE"))?);
        let content = std::fs::read_to_string(files.get(path)?).ok()?;
        Some(content.trim_end_matches('\n').to_owned())
    })
}

/// The host's file for each name in the init folder.
fn init_files(files: &BTreeMap<PathBuf, PathBuf>) -> BTreeMap<String, PathBuf> {
    let init_folder = Path::new(INIT_FOLDER);
    let name_of = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut by_name = BTreeMap::new();
    for (target, source) in files {
        if target == init_folder {
            let entries = std::fs::read_dir(source).into_iter().flatten().flatten();
            by_name.extend(entries.map(|entry| (name_of(&entry.path()), entry.path())));
        } else if target.parent() == Some(init_folder) {
            by_name.insert(name_of(target), source.clone());
        }
    }
    by_name
}
