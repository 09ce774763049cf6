//! Asks Maven for the resolved dependencies of a pom.xml.
//!
//! The goal `dependency:tree` downloads only POMs, and takes sibling modules from the reactor, so
//! the project need not be built or installed.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use super::file::referenced_path;
use super::formats::jvm::{Pom, Tree, parse_trees};
use super::{Clients, DependencyError};
use crate::evidence::secrets::redact;
use crate::host::process::{tool, tree};
use crate::names::user_file::{self, FileKind, real_path};

/// With a version, because a project can select one that needs the jars of its modules.
const GOAL: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:tree";
const POM: &str = "pom.xml";
/// How many of Maven's error lines a message shows.
const ERROR_LINES: usize = 5;

#[derive(Debug, thiserror::Error)]
pub(crate) enum MavenError {
    #[error("`mvn` is not on the PATH: install Maven, or name a CycloneDX file of the project")]
    NotInstalled,
    #[error("cannot run `mvn`: {0}")]
    Io(#[from] io::Error),
    #[error("Maven failed with {status}: run `mvn dependency:tree` for its full output{errors}")]
    Failed { status: ExitStatus, errors: String },
    #[error(
        "Maven did not finish within {} s: run `mvn dependency:tree` once to fill its cache",
        .0.as_secs()
    )]
    TimedOut(Duration),
    #[error(
        "Maven wrote no dependency tree: remove `skip`, `outputFile` and `outputType` from the \
         configuration of maven-dependency-plugin"
    )]
    NoTree,
    #[error(
        "Maven could not read the POM of {0}, which may bring a client: install it, or add its \
         repository to settings.xml"
    )]
    MissingPom(String),
}

pub(super) fn is_pom(path: &Path) -> bool {
    path.ends_with(POM)
}

pub(super) struct Maven {
    pub(super) program: OsString,
    /// The arguments before Maven's own.
    pub(super) launcher_arguments: Vec<OsString>,
    pub(super) time_limit: Duration,
}

impl Default for Maven {
    fn default() -> Self {
        let time_limit = Duration::from_secs(600);
        Self { program: "mvn".into(), launcher_arguments: Vec::new(), time_limit }
    }
}

/// After a failure, it still has the trees of the modules that Maven could resolve.
struct Output {
    trees: Vec<Tree>,
    log: String,
    status: ExitStatus,
}

pub(super) struct Module {
    pub(super) path: PathBuf,
    pom: Pom,
    /// False if it belongs to the build only under a profile.
    pub(super) is_always_built: bool,
}

/// The project and its modules, recursively. Maven reports a module that cannot be read.
pub(super) fn modules_of(project: &Path) -> Result<Vec<Module>, DependencyError> {
    let mut visited = BTreeSet::from([real_path(project)]);
    let mut modules = Vec::new();
    let mut pending = vec![read_module(project.to_owned(), true)?];
    while let Some(parent) = pending.pop() {
        let plain = parent.pom.modules.iter().map(|name| (name, parent.is_always_built));
        let optional = parent.pom.profile_modules.iter().map(|name| (name, false));
        for (name, is_always_built) in plain.chain(optional) {
            let mut path = referenced_path(&parent.path, name);
            if !path.is_file() {
                path.push(POM);
            }
            if visited.insert(real_path(&path)) {
                pending.extend(read_module(path, is_always_built).ok());
            }
        }
        modules.push(parent);
    }
    Ok(modules)
}

fn read_module(path: PathBuf, is_always_built: bool) -> Result<Module, DependencyError> {
    let text = user_file::read_text(&path, FileKind::DEPENDENCIES)?;
    match Pom::parse(&text) {
        Ok(pom) => Ok(Module { path, pom, is_always_built }),
        Err(problem) => Err(DependencyError::Malformed { file: path, problem }),
    }
}

/// The outermost project above this one that has it as a module, and all of its modules.
fn enclosing_reactor(project: &Path) -> Option<(PathBuf, Vec<Module>)> {
    let project = real_path(project);
    let candidates: Vec<PathBuf> = project.ancestors().skip(2).map(|dir| dir.join(POM)).collect();
    candidates.into_iter().rev().find_map(|root| {
        let modules = modules_of(&root).ok()?;
        let is_project =
            |module: &Module| module.is_always_built && real_path(&module.path) == project;
        modules.iter().any(is_project).then_some((root, modules))
    })
}

/// The module with this resolved id. Its POM can end the id with a property.
fn module_of<'a>(modules: &'a [Module], tree: &Tree) -> Option<&'a Module> {
    let exact = modules.iter().find(|module| module.pom.artifact_id == tree.artifact_id);
    exact.or_else(|| {
        modules.iter().find(|module| {
            let parts = module.pom.artifact_id.split_once("${");
            parts.is_some_and(|(prefix, _)| tree.artifact_id.starts_with(prefix))
        })
    })
}

impl Maven {
    /// The clients of the project and its modules, each with the POM of the module that has it.
    pub(super) fn resolve(&self, project: &Path) -> Result<Clients, DependencyError> {
        let modules = modules_of(project)?;
        let mut clients = Clients { files: vec![project.to_owned()], ..Clients::default() };
        if !modules.iter().any(|module| module.pom.can_have_dependencies) {
            return Ok(clients);
        }
        let failure = |problem| DependencyError::Maven { file: project.to_owned(), problem };
        let (output, siblings) = match enclosing_reactor(project) {
            Some((root, siblings)) => (self.run(&root, &modules), siblings),
            None => (self.run(&real_path(project), &[]), Vec::new()),
        };
        let Output { trees, log, status } = output.map_err(failure)?;
        if !status.success() {
            let error = failure(MavenError::Failed { status, errors: error_lines(&log) });
            if trees.is_empty() {
                return Err(error);
            }
            clients.errors.push(error);
        } else if trees.is_empty() {
            return Err(failure(MavenError::NoTree));
        }
        let mut unreadable = unreadable_poms(&log);
        for tree in trees {
            let file = match module_of(&modules, &tree) {
                Some(module) => module.path.as_path(),
                None if module_of(&siblings, &tree).is_some() => continue,
                None => project,
            };
            clients.files.push(file.to_owned());
            tree.entries.into_iter().for_each(|entry| clients.add(file, entry));
            for artifact in tree.others {
                if unreadable.remove(artifact.as_str()) {
                    clients.errors.push(failure(MavenError::MissingPom(artifact)));
                }
            }
        }
        Ok(clients)
    }

    /// An empty `selection` stands for every module.
    fn run(&self, root: &Path, selection: &[Module]) -> Result<Output, MavenError> {
        let scratch = tempfile::tempdir()?;
        let tree_path = scratch.path().join("tree");
        let log_path = scratch.path().join("log");
        let log = File::create(&log_path)?;
        let mut command = self.command(root, selection);
        command.arg(format!("-DoutputFile={}", tree_path.display()));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let tag = tool::process_tag(&format!("maven{}", scratch.path().display()));
        let status = self.wait_for(command, tag)?;
        let log = String::from_utf8_lossy(&fs::read(log_path)?).into_owned();
        let trees = parse_trees(&String::from_utf8_lossy(&fs::read(tree_path).unwrap_or_default()));
        Ok(Output { trees, log, status })
    }

    fn command(&self, root: &Path, selection: &[Module]) -> Command {
        let folder = root.parent().unwrap_or(root);
        let mut command = Command::new(&self.program);
        command.args(&self.launcher_arguments).current_dir(folder);
        command.args(["--batch-mode", "--no-transfer-progress", "--fail-at-end"]);
        command.args([GOAL, "-DappendOutput=true"]);
        let mut selected = Vec::new();
        for module in selection.iter().filter(|module| module.is_always_built) {
            let path = real_path(&module.path);
            selected.push(path.strip_prefix(folder).unwrap_or(&path).display().to_string());
        }
        if !selected.is_empty() {
            command.arg("--also-make").arg("--projects").arg(selected.join(","));
        }
        // The run is too short for the optimizing compiler. The user's options come later, and win.
        let mut options = OsString::from("-XX:TieredStopAtLevel=1 ");
        options.push(std::env::var_os("MAVEN_OPTS").unwrap_or_default());
        command.env("MAVEN_OPTS", options);
        command
    }

    fn wait_for(&self, mut command: Command, tag: String) -> Result<ExitStatus, MavenError> {
        command.env(tree::TAG_VARIABLE, &tag);
        let mut child = command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => MavenError::NotInstalled,
            _ => MavenError::Io(error),
        })?;
        let _guard = tree::KillTreeOnDrop(tag);
        let (sender, receiver) = mpsc::channel();
        std::thread::Builder::new().spawn(move || {
            // After the time limit, the result has no receiver.
            let _ = sender.send(child.wait());
        })?;
        let status = receiver.recv_timeout(self.time_limit);
        Ok(status.map_err(|_| MavenError::TimedOut(self.time_limit))??)
    }
}

/// Maven only warns about these, and leaves their dependencies out of the tree.
fn unreadable_poms(log: &str) -> BTreeSet<&str> {
    let warnings = log.lines().filter_map(|line| line.split_once("The POM for "));
    warnings.filter_map(|(_, rest)| rest.split(' ').next()).collect()
}

/// The first errors, without URLs, because that of a repository can contain a token in any part.
fn error_lines(log: &str) -> String {
    let log = console::strip_ansi_codes(log);
    let is_error = |line: &&str| line.starts_with("[ERROR]") || line.starts_with("[FATAL]");
    let mut errors: Vec<&str> = log.lines().filter(is_error).collect();
    // The launcher's own errors, as about a missing Java, have no level.
    if errors.is_empty() {
        errors = log.lines().collect();
    }
    let has_text = |line: &&str| !matches!(line.trim(), "" | "[ERROR]");
    let mut shown = String::new();
    for error in errors.into_iter().filter(has_text).take(ERROR_LINES) {
        let words = error.split_whitespace();
        let words: Vec<&str> =
            words.map(|word| if word.contains("://") { "***" } else { word }).collect();
        shown.push_str("\n    ");
        shown.push_str(&redact(&words.join(" ")));
    }
    shown
}
