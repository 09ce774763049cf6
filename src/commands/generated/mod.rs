//! The suites that `try` and `chaos` generate. This file saves them without losing a user's edits.

mod cluster;
pub(crate) mod repository_pins;
pub(crate) mod scenario;
pub(crate) mod traffic;
pub(super) mod yaml;

use std::path::{Path, PathBuf};
use std::{fs, io};

use self::repository_pins::RepositoryPins;
use super::error::Error;
use super::own_folders::{self, SAMPLES_PREFIX, SUITE_HEADER};
use super::planning::cluster::ExistingCluster;
use super::run_command::RunCommand;
use super::runner::directory_lock::DirectoryLock;
use super::runner::options::RunOptions;
use super::runner::{output_dir, output_files};
use super::stderr;
use crate::evidence::hashing::sha256_of;
use crate::host::env::checkout::embedded;
use crate::host::env::private_files;
use crate::plan::Request;
use crate::saved::EvidenceError;
use crate::suite::{Problem, read_text};

/// The output directory, below that of the suite.
pub(crate) const OUT_DIR: &str = "out";

#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("cannot write {}: {cause}", .file.display())]
    Io { file: PathBuf, cause: io::Error },
    #[error(
        "{} is not empty and was not made by `{subcommand}`: pass another --dir",
        .dir.display()
    )]
    ForeignDirectory { dir: PathBuf, subcommand: String },
}

pub(crate) fn default_pins() -> &'static str {
    embedded::text("suites/pins.yaml")
}

/// The first line of the default pins names a schema that is not beside a copy.
fn default_pins_copy() -> &'static str {
    default_pins().split_once('\n').map_or(default_pins(), |(_, rest)| rest)
}

/// Where a generated suite is saved, and how it runs.
#[derive(Debug, Clone)]
pub(crate) struct Workspace {
    pub(crate) dir: PathBuf,
    pub(crate) workers: PathBuf,
    /// The servers of the nearest pins file, which `pins` override.
    pub(crate) repository_pins: Option<RepositoryPins>,
    /// The values of `--pin`.
    pub(crate) pins: Vec<String>,
    /// The files of `--server-config`.
    pub(crate) server_configs: Vec<String>,
    /// An existing cluster, which takes the place of the runner's own broker.
    pub(crate) cluster: Option<ExistingCluster>,
    pub(crate) options: RunOptions,
}

impl Workspace {
    /// A command holds this lock from before it saves its suite until after its last run.
    pub(crate) fn lock(&self) -> Result<DirectoryLock, Error> {
        let refusal = |error: EvidenceError| Error::Usage(format!("cannot use --dir: {error}"));
        let lock = DirectoryLock::create_and_acquire(&self.dir).map_err(refusal)?;
        // `ackproof run` may be running the saved suite, and it locks only its output directory.
        drop(DirectoryLock::acquire(&self.options.out).map_err(refusal)?);
        Ok(lock)
    }

    /// With a cluster, the plan of this request also needs [`Self::apply_cluster`].
    pub(crate) fn request(&self) -> Request {
        let mut overrides = self.pins.clone();
        overrides.extend(self.cluster.as_ref().map(ExistingCluster::pin));
        Request { overrides, server_configs: self.server_configs.clone(), ..Request::default() }
    }

    pub(crate) fn pins_file(&self) -> PathBuf {
        self.dir.join("pins.yaml")
    }

    /// The content of [`Self::pins_file`], which may not be saved yet.
    pub(crate) fn pins_text(&self) -> Result<String, Vec<Problem>> {
        if let Some(pins) = &self.repository_pins {
            return Ok(pins.text.clone());
        }
        let file = self.pins_file();
        if !file.exists() || is_generated(&file) {
            return Ok(default_pins().to_owned());
        }
        read_text(&file, &file.display().to_string()).map_err(|problem| vec![problem])
    }

    /// Writes `SUBCOMMAND.yaml` and its pins. Returns both paths.
    pub(crate) fn save(&self, subcommand: &str, suite: &str) -> Result<[PathBuf; 2], WriteError> {
        let file = self.pins_file();
        let error = |cause| WriteError::Io { file: file.clone(), cause };
        let Some(pins) = &self.repository_pins else {
            // The repository may have had pins in an earlier run.
            if !is_foreign(&self.dir, subcommand) {
                remove_file(&file).map_err(error)?;
            }
            return write(&self.dir, subcommand, suite);
        };
        let files = write(&self.dir, subcommand, suite)?;
        if fs::read_to_string(&file).is_ok_and(|text| text == default_pins_copy()) {
            fs::remove_file(&file).map_err(error)?;
        }
        write_file(&file, subcommand, &pins.text)?;
        Ok(files)
    }

    /// The command that runs these saved files.
    pub(crate) fn run_command(&self, files: &[PathBuf], request: &Request) -> RunCommand {
        RunCommand::new(files, Some(self.workers.as_path()))
            .servers(&request.overrides, &request.server_configs)
            .option("--filter", &request.filters)
            .option("--shard", &request.shard)
            .option("--repeat", (request.repeat.get() > 1).then_some(request.repeat))
            .images(self.options.images)
    }
}

fn checksum(suite: &str) -> String {
    format!(" Checksum: {}", &sha256_of(suite.as_bytes())[..12])
}

fn is_unedited(file: &[u8]) -> bool {
    let text = String::from_utf8_lossy(file);
    text.split_once('\n').is_some_and(|(header, body)| header.ends_with(&checksum(body)))
}

fn is_generated(file: &Path) -> bool {
    fs::read(file).is_ok_and(|bytes| is_unedited(&bytes))
}

/// Removes a generated suite. Leaves an edited one, and any other file.
pub(crate) fn remove_file(file: &Path) -> io::Result<()> {
    if is_generated(file) {
        fs::remove_file(file)?;
    }
    Ok(())
}

/// Writes a suite that `subcommand` generated. A file that the user has edited is moved aside.
pub(crate) fn write_file(file: &Path, subcommand: &str, suite: &str) -> Result<(), WriteError> {
    let error = |cause| WriteError::Io { file: file.to_owned(), cause };
    if let Ok(bytes) = fs::read(file)
        && !is_unedited(&bytes)
    {
        let backup = file.with_extension(format!("yaml.{}.bak", &sha256_of(&bytes)[..8]));
        fs::rename(file, &backup).map_err(error)?;
        private_files::restrict(&backup);
        stderr::message(&format!("your edited suite was saved as {}", backup.display()));
    }
    file.parent().map_or(Ok(()), fs::create_dir_all).map_err(error)?;
    let text = format!("{SUITE_HEADER}{subcommand}`.{}\n{suite}", checksum(suite));
    // A suite has the user's samples, arguments and variables.
    private_files::write(file, &text).map_err(error)
}

/// Creates the directory of a suite and its samples, or updates that of an earlier release.
pub(crate) fn prepare_directory(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    own_folders::ignore_in_git(dir);
    own_folders::restrict_copies(dir);
    Ok(())
}

/// The name depends on the content, so suites of earlier runs keep their samples.
pub(crate) fn samples_file_name(text: &str) -> String {
    format!("{SAMPLES_PREFIX}{}.json", &sha256_of(text.as_bytes())[..12])
}

/// Samples do not count, because `chaos --print` saves them without a suite. Nor do reports, which
/// are written before the suite.
fn has_foreign_files(dir: &Path) -> bool {
    let reports = output_files::documents(dir);
    let is_own = |entry: fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_samples_file = name.starts_with(SAMPLES_PREFIX)
            && fs::read_to_string(entry.path()).is_ok_and(|text| name == samples_file_name(&text));
        is_samples_file
            || own_folders::is_git_ignore(&entry.path())
            || reports.contains(&PathBuf::from(&name))
            || (name == OUT_DIR && output_dir::has_output(&entry.path()))
    };
    fs::read_dir(dir).is_ok_and(|entries| !entries.flatten().all(is_own))
}

/// Whether the directory has files, and `subcommand` has not made it.
pub(crate) fn is_foreign(dir: &Path, subcommand: &str) -> bool {
    let suite = fs::read_to_string(dir.join(format!("{subcommand}.yaml")));
    let signature = format!("`ackproof {subcommand}`");
    !suite.is_ok_and(|text| text.contains(&signature)) && has_foreign_files(dir)
}

/// Writes `SUBCOMMAND.yaml` and, unless it exists, `pins.yaml`. Returns both paths.
pub(crate) fn write(dir: &Path, subcommand: &str, suite: &str) -> Result<[PathBuf; 2], WriteError> {
    if is_foreign(dir, subcommand) {
        let subcommand = subcommand.to_owned();
        return Err(WriteError::ForeignDirectory { dir: dir.to_owned(), subcommand });
    }
    let file = dir.join(format!("{subcommand}.yaml"));
    prepare_directory(dir).map_err(|cause| WriteError::Io { file: file.clone(), cause })?;
    write_file(&file, subcommand, suite)?;
    let pins = dir.join("pins.yaml");
    if !pins.exists() {
        fs::write(&pins, default_pins_copy())
            .map_err(|cause| WriteError::Io { file: pins.clone(), cause })?;
    }
    Ok([file, pins])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_samples_are_not_foreign_files() {
        let dir = tempfile::tempdir().expect("a directory");
        fs::write(dir.path().join(samples_file_name("[]")), "[]").expect("a file");
        assert!(!has_foreign_files(dir.path()));
        fs::write(dir.path().join("samples-mine.json"), "[]").expect("a file");
        assert!(has_foreign_files(dir.path()));
    }

    #[test]
    fn writing_again_keeps_edits_and_foreign_files() {
        let dir = tempfile::tempdir().expect("a directory");
        let texts = || -> Vec<String> {
            let entries = fs::read_dir(dir.path()).expect("a directory").flatten();
            entries.flat_map(|entry| fs::read_to_string(entry.path())).collect()
        };
        write(dir.path(), "try", "first").expect("written");
        let [file, pins] = write(dir.path(), "try", "second").expect("written");
        assert_eq!(texts().len(), 3, "the suite, the pins and `.gitignore`");
        let edited = fs::read_to_string(&file).expect("a suite") + " edited";
        fs::write(&file, &edited).and_then(|()| fs::write(pins, "mine")).expect("edits");
        write(dir.path(), "try", "third").expect("written");
        assert!(texts().contains(&edited) && texts().contains(&String::from("mine")));
        fs::write(&file, "foreign").expect("a file");
        assert!(write(dir.path(), "try", "fourth").is_err());
    }
}
