//! Reads the versions that a repository uses, and the defects that it accepts. Only the user's
//! files count, and never the built-in pins.

use std::path::{Path, PathBuf};

use jiff::civil::Date;

use crate::commands::error::Error;
use crate::commands::planning::followed_pins::pinned_releases;
use crate::commands::planning::pin;
use crate::commands::{command, service_file};
use crate::defects::acceptance::unknown_ids;
use crate::dependencies::{self, Clients, DependencyError, Unlocked};
use crate::host::containers::compose::files::{DEFAULT_NAMES, with_override};
use crate::host::containers::compose::stack;
use crate::names::release::Release;
use crate::names::{BrokerKind, ServerKind};
use crate::reports::audit::{Gap, Inventory, Use};
use crate::suite::definition::deviations::AcceptedDefect;
use crate::suite::definition::server_pin;
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::loading::service_file::{DeclaredKind, declared_kind};
use crate::suite::{self, LoadedFiles};

/// The deviations files of a checkout.
const DEVIATIONS_FILES: [&str; 4] =
    ["deviations.yaml", "deviations.yml", "suites/deviations.yaml", "suites/deviations.yml"];

/// The paths to audit, and the sets of their pins files.
pub(super) struct Sources {
    pub(super) paths: Vec<PathBuf>,
    pub(super) sets: Vec<String>,
    pub(super) clients: Vec<String>,
    /// The versions from the command line, which replace those of the files.
    pub(super) pins: Vec<Release>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PathKind {
    Checkout,
    Dependencies,
    Service,
    Compose,
    Deviations,
    /// Also a file of no known kind, for which the loader says what is wrong.
    Pins,
}

impl PathKind {
    fn of(path: &Path) -> Self {
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        let is_yaml = matches!(name.rsplit_once('.'), Some((_, "yaml" | "yml")));
        if path.is_dir() {
            return Self::Checkout;
        }
        if !is_yaml || dependencies::is_dependency_file(path) {
            return Self::Dependencies;
        }
        match declared_kind(path) {
            DeclaredKind::Service => Self::Service,
            DeclaredKind::Unknown if name.contains("compose") => Self::Compose,
            DeclaredKind::Other if has_only_deviations(&suite::load(&[path])) => Self::Deviations,
            DeclaredKind::Other | DeclaredKind::Unknown => Self::Pins,
        }
    }
}

fn has_only_deviations(loaded: &LoadedFiles) -> bool {
    loaded.pins.is_empty() && !loaded.deviations.is_empty()
}

impl Sources {
    pub(super) fn read(&self) -> Result<Inventory, Error> {
        let mut inventory = Inventory::default();
        let mut has_pins = false;
        let mut pinned_products = Vec::new();
        for path in &self.paths {
            if !path.exists() {
                let name = path.display();
                return Err(Error::Usage(format!(
                    "cannot audit {name}: no such file or directory"
                )));
            }
            let kind = PathKind::of(path);
            let is_checkout = kind == PathKind::Checkout;
            let root = if is_checkout { path } else { path.parent().unwrap_or(path) };
            let mut reader =
                Reader { root, inventory: &mut inventory, pinned_products: &mut pinned_products };
            if is_checkout || kind == PathKind::Pins {
                reader.add_pins(path, self)?;
                has_pins = true;
            }
            match kind {
                PathKind::Checkout => reader.add_checkout()?,
                PathKind::Dependencies => reader.add_clients(dependencies::clients_in(path))?,
                PathKind::Service => {
                    let compose_files = reader.add_service_file(path)?;
                    reader.add_compose(&compose_files);
                }
                PathKind::Compose => reader.add_compose(std::slice::from_ref(path)),
                PathKind::Deviations | PathKind::Pins => {}
            }
        }
        if let Some(set) = self.sets.iter().chain(&self.clients).next().filter(|_| !has_pins) {
            return Err(Error::Usage(format!("cannot select the set `{set}`: name its pins file")));
        }
        Ok(inventory)
    }

    /// Reads the deviations files among the paths and those of each checkout. Without a checkout,
    /// the working directory's apply.
    pub(super) fn accepted_defects(&self, today: Date) -> Result<Vec<AcceptedDefect>, Error> {
        let mut checkouts: Vec<&Path> = Vec::new();
        let mut files = Vec::new();
        for path in self.paths.iter().filter(|path| path.exists()) {
            match PathKind::of(path) {
                PathKind::Checkout => checkouts.push(path),
                PathKind::Deviations | PathKind::Pins => files.push(path.clone()),
                PathKind::Dependencies | PathKind::Service | PathKind::Compose => {}
            }
        }
        if checkouts.is_empty() {
            checkouts.push(Path::new(""));
        }
        let usual = checkouts.iter().flat_map(|dir| DEVIATIONS_FILES.map(|name| dir.join(name)));
        files.extend(usual.filter(|file| file.symlink_metadata().is_ok()));
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let mut loaded = suite::load(&files);
        // The other entries refer to scenarios and workers, which an audit does not load.
        for yaml in &mut loaded.deviations {
            yaml.file.deviations.clear();
        }
        let mut problems = suite::validate(&loaded);
        problems.extend(suite::validate_expiry_dates(&loaded, today));
        problems.extend(unknown_ids(&loaded));
        fail_on_errors(problems)?;
        Ok(loaded.deviations.into_iter().flat_map(|yaml| yaml.file.defects).collect())
    }
}

/// Adds the versions of one path to an inventory.
struct Reader<'a> {
    /// The checkout, or the directory of the file.
    root: &'a Path,
    inventory: &'a mut Inventory,
    /// The products that a pins file gives a version.
    pinned_products: &'a mut Vec<String>,
}

impl Reader<'_> {
    fn add(&mut self, release: Release, bundled: Option<Release>, file: &Path) {
        let relative = file.strip_prefix(self.root).unwrap_or(file).display().to_string();
        let file = file.strip_prefix(".").unwrap_or(file).display().to_string();
        let used = Use { release, bundled, file, relative };
        // A pin can follow a file that is also read directly.
        if !self.inventory.uses.contains(&used) {
            self.inventory.uses.push(used);
        }
    }

    fn add_gap(&mut self, product: Option<&str>, message: String) {
        self.inventory.gaps.push(Gap { product: product.map(str::to_owned), message });
    }

    fn add_checkout(&mut self) -> Result<(), Error> {
        let root = self.root;
        self.add_clients(dependencies::clients_of(root))?;
        // A service file with a mistake is an error to report, not a file to skip.
        let mut candidates = service_file::FILE_NAMES.iter().map(|name| root.join(name));
        let service =
            candidates.find(|path| path.is_file() && declared_kind(path) != DeclaredKind::Other);
        let mut compose_files = match service {
            Some(path) => self.add_service_file(&path)?,
            None => Vec::new(),
        };
        if compose_files.is_empty() {
            let mut candidates = DEFAULT_NAMES.iter().map(|name| root.join(name));
            compose_files.extend(candidates.find(|path| path.is_file()));
        }
        self.add_compose(&compose_files);
        Ok(())
    }

    fn add_pins(&mut self, path: &Path, sources: &Sources) -> Result<(), Error> {
        let pinned = pinned_releases(path, &sources.sets, &sources.clients, &sources.pins)?;
        for pin in pinned.releases {
            let bundled = pin.bundled.or_else(|| dependencies::bundled_with(&pin.release));
            self.pinned_products.push(pin.release.product.clone());
            self.add(pin.release, bundled, &pin.file);
        }
        for problem in pinned.unresolved {
            self.add_gap(None, format!("{}: {}", problem.file, problem.message));
        }
        Ok(())
    }

    fn add_clients(&mut self, read: Result<Clients, DependencyError>) -> Result<(), Error> {
        let clients = match read {
            Ok(clients) => clients,
            Err(error @ DependencyError::UnknownFormat(_)) => return Err(Error::usage(error)),
            Err(error) => Clients { errors: vec![error], ..Clients::default() },
        };
        self.add_unlocked(clients.unlocked);
        for client in clients.locked {
            self.add(client.release, client.bundled, &client.file);
        }
        for error in clients.errors {
            self.add_gap(None, error.to_string());
        }
        Ok(())
    }

    /// Adds one gap for all files with the same cause, because a build can have many modules.
    fn add_unlocked(&mut self, mut unlocked: Vec<Unlocked>) {
        let is_pinned = |product| self.pinned_products.iter().any(|pinned| pinned == product);
        unlocked.retain(|client| !(client.needs_pin() && is_pinned(client.product)));
        while !unlocked.is_empty() {
            let first = unlocked.remove(0);
            let other_files = unlocked.extract_if(.., |other| first.has_same_cause(other)).count();
            let message = match other_files {
                0 => first.to_string(),
                _ => format!("{first} (files with this cause: {})", other_files + 1),
            };
            self.add_gap(Some(first.product), message);
        }
    }

    /// Returns the Compose files that it names.
    fn add_service_file(&mut self, path: &Path) -> Result<Vec<PathBuf>, Error> {
        let mut options = service_file::options_of_try(&command::definition(), path)?;
        let pins = options.remove("pin").unwrap_or_default();
        for (name, version) in pins.iter().flat_map(|list| list.split(',')).filter_map(pin::split) {
            self.add(Release::new(name, server_pin::version(version)), None, path);
        }
        let compose_files = options.remove("compose").unwrap_or_default();
        Ok(compose_files.iter().map(|name| self.root.join(name)).collect())
    }

    /// A Compose file often serves only development, so a broker with a pin needs no version here.
    fn add_compose(&mut self, files: &[PathBuf]) {
        let Some(first) = files.first() else { return };
        let mut pinned = Vec::from(BrokerKind::ALL);
        pinned.retain(|broker| {
            self.inventory.uses.iter().any(|used| used.release.product == broker.to_string())
        });
        let names = Vec::from_iter(files.iter().map(|file| file.display().to_string()));
        let project = match stack::load_project(&with_override(&names)) {
            Ok(project) => project,
            Err(_) if !pinned.is_empty() => return,
            Err(error) => {
                let message = format!("cannot read the brokers of {}: {error}", first.display());
                return self.add_gap(None, message);
            }
        };
        for broker in BrokerKind::ALL {
            let (server, product) = (ServerKind::from(broker), broker.to_string());
            for service in project.services_running(server) {
                match project.server_version(server, Some(&service.name)) {
                    Ok(version) => self.add(Release::new(&product, &version), None, first),
                    Err(_) if pinned.contains(&broker) => {}
                    Err(error) => {
                        let advice = "pins.yaml can name the version instead";
                        let message = format!("{}: {error} ({advice})", first.display());
                        self.add_gap(Some(&product), message);
                    }
                }
            }
        }
    }
}
