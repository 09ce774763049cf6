//! Drafts a pins file whose versions follow the repository's Compose file and dependency files.
//! A version that cannot be followed becomes a comment, so that the draft always works.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::commands::generated::repository_pins::default_servers;
use crate::commands::own_folders::entries;
use crate::commands::planning;
use crate::commands::planning::followed_pins::{library_of, to_pin};
use crate::dependencies;
use crate::host::containers::compose::files::with_override;
use crate::host::containers::compose::project::{Project, Service};
use crate::names::ServerKind;
use crate::names::user_file::{self, FileKind};
use crate::suite::definition::server_pin;

pub(super) const FILE_NAMES: [&str; 2] = ["pins.yaml", "pins.yml"];

const HEADER: &str = "# The versions that `ackproof run` and `ackproof try` test. A pin with \
                      `file` follows that file.\nkind: pins\n";

/// Maven takes seconds to resolve a POM, so an artifact with such an ending counts as the client.
const MAVEN_ARTIFACTS: [(&str, &[&str]); 2] = [
    ("kafka-clients", &["kafka-clients", "kafka-streams", "-kafka"]),
    ("pulsar-client-java", &["pulsar-client", "pulsar-client-all", "-pulsar"]),
];
const UNSEARCHED_FOLDERS: [&str; 4] = ["node_modules", "target", "vendor", "workers"];

pub(super) struct PinsDraft {
    pub(super) text: String,
    /// Whether the repository has any server or client.
    pub(super) has_findings: bool,
}

/// A client library of the repository.
struct FoundClient {
    file: PathBuf,
    version: FoundVersion,
}

enum FoundVersion {
    Locked(String),
    /// Only Maven knows it.
    Unresolved,
    /// With the reason.
    Unlocked(String),
}

/// The dependency files of `service`, the consumer, are preferred to the repository's.
pub(super) fn draft(
    project: &Project,
    compose_files: &[String],
    service: Option<&Service>,
) -> PinsDraft {
    let mut servers: BTreeSet<ServerKind> = project.brokers().into_iter().map(Into::into).collect();
    let has_broker = !servers.is_empty();
    let clients = find_clients(service);
    let client_lines = client_lines(&clients, &mut servers);
    let mut defaults = default_servers();
    // `run` leaves out a broker that has no version.
    if !servers.is_empty() {
        defaults.retain(|server, _| servers.contains(server) || *server == ServerKind::Postgres);
    }
    let mut text = format!("{HEADER}sets:\n  current:\n");
    for (server, default) in defaults {
        let pin = match follow_server(project, compose_files, server) {
            ServerPin::Followed(reference) => reference,
            ServerPin::Absent => format!("{default}  # Guess: write your version."),
            ServerPin::Unusable(reason) => {
                format!("{default}  # Guess, because {}.", comment(&reason))
            }
        };
        let _ = writeln!(text, "    {server}: {pin}");
    }
    if client_lines.iter().any(|line| !line.starts_with('#')) {
        text.push_str("clients:\n  current:\n");
        client_lines.iter().for_each(|line| text.push_str(&format!("    {line}\n")));
    } else {
        client_lines.iter().for_each(|line| text.push_str(&format!("{line}\n")));
    }
    PinsDraft { text, has_findings: has_broker || !clients.is_empty() }
}

enum ServerPin {
    /// The reference, as YAML.
    Followed(String),
    Absent,
    Unusable(String),
}

fn oldest_supported(server: ServerKind) -> &'static str {
    match server {
        ServerKind::Kafka => "3.7",
        ServerKind::Pulsar => "3.0",
        ServerKind::Postgres => "14",
    }
}

fn follow_server(project: &Project, files: &[String], server: ServerKind) -> ServerPin {
    let services = project.services_running(server);
    let Some(name) = services.first().map(|service| service.name.as_str()) else {
        return ServerPin::Absent;
    };
    let version = match project.server_version(server, Some(name)) {
        Ok(version) => version,
        Err(error) => return ServerPin::Unusable(error.to_string()),
    };
    let oldest = oldest_supported(server);
    if server_pin::is_newer(server, oldest, &version) {
        return ServerPin::Unusable(format!("`{name}` has {version}, and ackproof needs {oldest}"));
    }
    // A pin names one file, which brings only its own override.
    let decides_version = |file: &&String| {
        let alone = with_override(std::slice::from_ref(*file));
        let has_version = |part: Project| {
            part.server_version(server, Some(name)).is_ok_and(|other| other == version)
        };
        alone == files || Project::read(&alone).is_ok_and(has_version)
    };
    match files.iter().find(decides_version) {
        Some(file) => {
            ServerPin::Followed(format!("{{file: {}, service: {}}}", scalar(file), scalar(name)))
        }
        None => ServerPin::Unusable(format!("no single Compose file gives `{name}` its {version}")),
    }
}

/// A pin or a comment for each client. Adds the brokers of the pinned ones to `servers`.
fn client_lines(
    clients: &BTreeMap<String, FoundClient>,
    servers: &mut BTreeSet<ServerKind>,
) -> Vec<String> {
    if clients.is_empty() {
        return Vec::new();
    }
    let libraries = planning::default_libraries();
    let mut lines = Vec::new();
    for (name, FoundClient { file, version }) in clients {
        let Some(library) = libraries.get(name) else {
            lines.push(format!("# No worker has {name}, so only `ackproof try` tests it."));
            continue;
        };
        servers.insert(library.broker.into());
        let pin = format!("{name}: {{file: {}}}", scalar(&file.display().to_string()));
        lines.push(match version {
            FoundVersion::Locked(version) if library.supports_version(&to_pin(version)) => pin,
            FoundVersion::Locked(version) => {
                comment_line(&format!("No worker can be built with {name} {version}."))
            }
            FoundVersion::Unresolved => format!("{pin}  # Guess: `ackproof validate` asks Maven."),
            FoundVersion::Unlocked(reason) => comment_line(&format!("Not pinned: {reason}")),
        });
    }
    lines
}

/// The clients of the first place that has any: the service's build context, the working directory,
/// or the directories directly below it.
fn find_clients(service: Option<&Service>) -> BTreeMap<String, FoundClient> {
    let working_dir = std::env::current_dir().unwrap_or_default();
    let context = service.and_then(|service| service.build.as_ref());
    let context =
        context.and_then(|build| Path::new(&build.context).strip_prefix(&working_dir).ok());
    let mut below = entries(Path::new("."));
    below.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        !name.starts_with('.') && !UNSEARCHED_FOLDERS.contains(&&*name)
    });
    let own = Vec::from_iter(context.map(|context| Path::new(".").join(context)));
    let places = [own, vec![PathBuf::from(".")], below];
    let mut found = places.iter().map(|folders| clients_in_folders(folders));
    found.find(|clients| !clients.is_empty()).unwrap_or_default()
}

fn clients_in_folders(folders: &[PathBuf]) -> BTreeMap<String, FoundClient> {
    let mut files: Vec<PathBuf> = folders.iter().flat_map(|folder| entries(folder)).collect();
    files.retain(|file| dependencies::is_dependency_file(file));
    // A lock file comes first, and `requirements.txt` before `requirements-dev.txt`.
    files.sort_by_cached_key(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        (!name.contains("lock"), file.as_os_str().len(), file.clone())
    });
    let mut clients = BTreeMap::new();
    for file in &files {
        let file = file.strip_prefix(".").unwrap_or(file);
        for (name, version) in clients_in_file(file) {
            let is_unlocked =
                |found: &FoundClient| matches!(found.version, FoundVersion::Unlocked(_));
            if clients.get(&name).is_none_or(is_unlocked) {
                clients.insert(name, FoundClient { file: file.to_owned(), version });
            }
        }
    }
    clients
}

/// Empty for a file that cannot be read.
fn clients_in_file(file: &Path) -> Vec<(String, FoundVersion)> {
    if file.to_string_lossy().ends_with("pom.xml") {
        let pom = user_file::read_text(file, FileKind::PROJECT_FILE).unwrap_or_default();
        let has_artifact = |ending: &&str| pom.contains(&format!("{ending}</artifactId>"));
        let found = MAVEN_ARTIFACTS.iter().filter(|(_, endings)| endings.iter().any(has_artifact));
        return found.map(|(name, _)| ((*name).to_owned(), FoundVersion::Unresolved)).collect();
    }
    let clients = dependencies::clients_in(file).unwrap_or_default();
    let mut found = BTreeMap::new();
    for client in clients.locked {
        let name = library_of(&client.release.product).to_owned();
        let version = match found.get(&name) {
            Some(FoundVersion::Locked(other)) if *other == client.release.version => continue,
            Some(_) => FoundVersion::Unlocked(format!("{} has several {name}", file.display())),
            None => FoundVersion::Locked(client.release.version),
        };
        found.insert(name, version);
    }
    for client in clients.unlocked {
        let name = library_of(client.product).to_owned();
        found.insert(name, FoundVersion::Unlocked(client.to_string()));
    }
    found.into_iter().collect()
}

fn comment_line(text: &str) -> String {
    format!("# {}", comment(text))
}

/// A line break in a file's name would end the comment.
fn comment(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// A string in a flow mapping, quoted unless it is plainly a name.
fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
        && !text.eq_ignore_ascii_case("null");
    if is_plain { text.to_owned() } else { serde_json::Value::from(text).to_string() }
}
