//! A client as one file lists it: with its version, spelled as in pins, or the reason for none.

use std::fmt;

use super::bundled::bundled_with;
use super::packages::Ecosystem;
use super::python;
use crate::names::release::Release;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) product: &'static str,
    pub(crate) package: String,
    pub(crate) version: Result<String, Reason>,
    pub(crate) bundled: Option<Release>,
    /// The platforms or Python versions to which it is limited.
    pub(crate) marker: Option<String>,
}

/// Why a file does not decide a version. It continues "FILE names `PACKAGE`", and quotes no URL,
/// which could contain a password.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    Range,
    /// A requirements file names a framework, but not its client.
    Indirect,
    /// The file is a manifest, or a lock file whose format is not supported.
    Manifest(Ecosystem),
    NoRelease,
    Fork,
    ConfluentBuild(String),
}

impl Reason {
    /// Whether another file of the project can supply the version.
    pub(crate) fn can_be_settled(&self) -> bool {
        matches!(self, Self::Range | Self::Indirect | Self::Manifest(_))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const COMPILE: &str = "write all versions with `uv pip compile` or `pip freeze`";
        const PIN: &str = "write the version that it is based on in pins.yaml";
        match self {
            Self::Range => {
                write!(formatter, "without an exact version: pin it with `==`, or {COMPILE}")
            }
            Self::Indirect => write!(formatter, "but not the client that it brings: {COMPILE}"),
            Self::Manifest(ecosystem) => {
                write!(formatter, "but is not a supported lock file: {}", lock_advice(*ecosystem))
            }
            Self::NoRelease => write!(
                formatter,
                "without a version, as from Git or a path: depend on a release, or {PIN}"
            ),
            Self::Fork => write!(formatter, "but replaces it with a fork: {PIN}"),
            Self::ConfluentBuild(version) => write!(
                formatter,
                "in Confluent's build {version}, whose numbers are not Apache Kafka's: {PIN}"
            ),
        }
    }
}

fn lock_advice(ecosystem: Ecosystem) -> String {
    const BOM: &str = "write a CycloneDX file with `npx @cyclonedx/cdxgen -o bom.json`";
    match ecosystem {
        Ecosystem::Python => {
            "run `uv lock`, `poetry lock`, `pipenv requirements > requirements.txt` or \
             `pip freeze > requirements.txt`"
                .to_owned()
        }
        Ecosystem::Npm => {
            format!("run `npm install --package-lock-only`, or for Yarn, pnpm or Bun, {BOM}")
        }
        Ecosystem::Cargo => "run `cargo generate-lockfile`".to_owned(),
        Ecosystem::Maven => format!(
            "add `dependencyLocking {{ lockAllConfigurations() }}` and run \
             `gradle dependencies --write-locks` in each project, or {BOM}"
        ),
        Ecosystem::Go | Ecosystem::NuGet | Ecosystem::Ruby | Ecosystem::Native => BOM.to_owned(),
    }
}

impl Entry {
    /// `None` unless the package is a client.
    pub(super) fn resolved(
        ecosystem: Ecosystem,
        package: &str,
        version: Option<&str>,
    ) -> Option<Self> {
        let product = ecosystem.client(package)?;
        let version = spell(ecosystem, product, version.unwrap_or_default());
        let release = version.as_ref().ok().map(|version| Release::new(product, version));
        let bundled = release.as_ref().and_then(bundled_with);
        Some(Self { product, package: package.to_owned(), version, bundled, marker: None })
    }

    /// `None` unless the package is or brings a client.
    pub(super) fn declared(ecosystem: Ecosystem, package: &str, reason: Reason) -> Option<Self> {
        Some(Self {
            product: ecosystem.client_behind(package)?,
            package: package.to_owned(),
            version: Err(reason),
            bundled: None,
            marker: None,
        })
    }
}

fn spell(ecosystem: Ecosystem, product: &str, version: &str) -> Result<String, Reason> {
    if ecosystem == Ecosystem::Python {
        return python::spell(version).ok_or(Reason::NoRelease);
    }
    let version = version.strip_prefix('v').unwrap_or(version);
    let (number, build_metadata) = version.split_once('+').unwrap_or((version, ""));
    let is_sys_crate = ecosystem == Ecosystem::Cargo && product == "librdkafka";
    let number = if is_sys_crate { build_metadata } else { number };
    let is_version = number.starts_with(|c: char| c.is_ascii_digit())
        && number.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    if !is_version {
        return Err(Reason::NoRelease);
    }
    if product == "kafka-clients" && number.split('-').any(|part| matches!(part, "ccs" | "ce")) {
        return Err(Reason::ConfluentBuild(number.to_owned()));
    }
    Ok(number.to_owned())
}

/// Makes the librdkafka of `rdkafka-sys` a part of `rdkafka`, as it is of the other wrappers.
/// Cargo allows only one version of it in a build.
pub(super) fn bundle_sys_crate(entries: &mut Vec<Entry>) {
    let is_sys_crate = |entry: &Entry| entry.package == "rdkafka-sys";
    let sys_crates = entries.iter().filter(|entry| is_sys_crate(entry));
    let versions: Vec<_> = sys_crates.map(|entry| entry.version.clone()).collect();
    let [version] = versions.as_slice() else { return };
    if entries.iter().any(|entry| entry.product == "rdkafka") {
        entries.retain(|entry| !is_sys_crate(entry));
    }
    for wrapper in entries.iter_mut().filter(|entry| entry.product == "rdkafka") {
        wrapper.bundled = version.as_ref().ok().map(|version| Release::new("librdkafka", version));
    }
}
