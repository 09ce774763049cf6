//! Checks the value of a setting against its type, as the server parses it.
//!
//! `ci/fuzz/properties.rs` includes this module, so it uses nothing else of the crate.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

/// A process with a configuration file of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Component {
    KafkaBroker,
    PulsarBroker,
    Bookie,
}

pub(super) const TABLES: [(Component, &str); 3] = [
    (Component::KafkaBroker, include_str!("settings/kafka.txt")),
    (Component::PulsarBroker, include_str!("settings/pulsar.txt")),
    (Component::Bookie, include_str!("settings/bookie.txt")),
];

/// A bookie's storage reads these keys itself, so they are in no table.
const BOOKIE_STORAGE_PREFIX: &str = "dbStorage_";
/// Keys of upstream's `broker.conf` that its plugins read.
const PULSAR_PLUGIN_KEYS: &str = "athenzDomainNames,basicAuthConf,\
    bookkeeperClientMinAvailableBookiesInIsolationGroups,fileSystemProfilePath,fileSystemURI,\
    gcsManagedLedgerOffloadBucket,gcsManagedLedgerOffloadRegion,\
    gcsManagedLedgerOffloadServiceAccountKeyFile,managedLedgerOffloadBucket,\
    s3ManagedLedgerOffloadBucket,s3ManagedLedgerOffloadRegion,\
    s3ManagedLedgerOffloadServiceEndpoint,tokenAudience,tokenAudienceClaim,tokenAuthClaim,\
    tokenPublicKey,tokenSecretKey";
/// Apache Commons Configuration also takes these.
const BOOKIE_BOOLEANS: &str = "yes,no,y,n,on,off,t,f,1,0";

static DEFINITIONS: LazyLock<BTreeMap<&str, Vec<Definition>>> = LazyLock::new(|| {
    let mut by_key: BTreeMap<&str, Vec<Definition>> = BTreeMap::new();
    for (component, table) in TABLES {
        for (key, definition) in table.lines().filter_map(|row| Definition::parse(component, row)) {
            by_key.entry(key).or_default().push(definition);
        }
    }
    by_key
});

/// A row of a table.
pub(super) struct Definition {
    component: Component,
    value_type: ValueType,
    /// Such as `4.3`. Empty if the type is the same in every release.
    release_lines: Vec<&'static str>,
}

/// Keywords are separated by commas.
#[derive(Debug, Clone, Copy)]
pub(super) enum ValueType {
    Text,
    Boolean,
    Integer { min: i64, max: i64 },
    Decimal { min: f64, max: f64 },
    Keyword { keywords: &'static str, ignores_case: bool },
    List { keywords: &'static str, may_be_empty: bool },
}

/// The components that have this setting, in any supported version.
pub(super) fn components_of(key: &str) -> Vec<Component> {
    if key.starts_with(BOOKIE_STORAGE_PREFIX) {
        return vec![Component::Bookie];
    }
    if is_listed(PULSAR_PLUGIN_KEYS, key) {
        return vec![Component::PulsarBroker];
    }
    definitions_of(key).iter().map(|definition| definition.component).collect()
}

pub(crate) fn is_bookie_setting(key: &str) -> bool {
    components_of(key).contains(&Component::Bookie)
}

/// Whether the setting is an enumeration that has this value, in any supported version.
pub(super) fn has_keyword(key: &str, value: &str) -> bool {
    let mut types = definitions_of(key).iter().map(|definition| definition.value_type);
    types.any(|one| matches!(one, ValueType::Keyword { .. }) && one.accepts(value))
}

/// `4.3` for `4.3.1`.
pub(super) fn release_line(version: &str) -> String {
    Vec::from_iter(version.split(['.', '-']).take(2)).join(".")
}

pub(super) fn is_keyword_list(key: &str) -> bool {
    let mut definitions = definitions_of(key).iter();
    definitions.any(|definition| matches!(definition.value_type, ValueType::List { .. }))
}

/// The setting's type, if the server would refuse or misread the value. Without a version of the
/// tables, it is enough that one version accepts it.
pub(super) fn expected_instead(key: &str, value: &str, version: Option<&str>) -> Option<ValueType> {
    let all = definitions_of(key);
    let is_of_version = |one: &&Definition| version.is_some_and(|version| one.is_of(version));
    let mut definitions = Vec::from_iter(all.iter().filter(is_of_version));
    if definitions.is_empty() {
        definitions.extend(all);
    }
    if definitions.iter().any(|definition| definition.accepts(value)) {
        return None;
    }
    let newest = definitions.into_iter().max_by_key(|one| one.release_lines.last().copied())?;
    Some(newest.value_type)
}

fn definitions_of(key: &str) -> &'static [Definition] {
    DEFINITIONS.get(key).map(Vec::as_slice).unwrap_or_default()
}

impl Definition {
    /// Parses a row into its key and definition. `None` for a comment.
    pub(super) fn parse(component: Component, row: &'static str) -> Option<(&'static str, Self)> {
        let mut fields = row.split(' ');
        let key = fields.next().filter(|key| *key != "#")?;
        let value_type = ValueType::parse(fields.next()?)?;
        Some((key, Self { component, value_type, release_lines: fields.collect() }))
    }

    fn is_of(&self, version: &str) -> bool {
        let release_line = release_line(version);
        self.release_lines.is_empty() || self.release_lines.iter().any(|own| *own == release_line)
    }

    fn accepts(&self, value: &str) -> bool {
        let variable = value.split_once("${").map(|(_, variable)| variable);
        let is_own_notation = match (self.component, self.value_type) {
            // A configuration provider supplies `${provider:key}`.
            (Component::KafkaBroker, _) => variable.is_some_and(|name| name.contains(':')),
            (Component::PulsarBroker, _) => value.is_empty(),
            (Component::Bookie, _) if variable.is_some() => true,
            (Component::Bookie, ValueType::Boolean) => {
                is_listed(BOOKIE_BOOLEANS, &value.to_ascii_lowercase())
            }
            (Component::Bookie, _) => {
                value.strip_prefix("0x").is_some_and(|hex| u64::from_str_radix(hex, 16).is_ok())
            }
        };
        is_own_notation || self.value_type.accepts(value)
    }
}

impl ValueType {
    /// Reads a type of the tables, such as `int`, `int:1,` with a minimum, or `keyword:gzip,lz4`.
    fn parse(notation: &'static str) -> Option<Self> {
        let (name, details) = notation.split_once(':').unwrap_or((notation, ","));
        let integer = |lowest: i64, highest: i64| {
            parse_range(details, lowest, highest).map(|(min, max)| Self::Integer { min, max })
        };
        match name {
            "text" => Some(Self::Text),
            "boolean" => Some(Self::Boolean),
            "short" => integer(i16::MIN.into(), i16::MAX.into()),
            "int" => integer(i32::MIN.into(), i32::MAX.into()),
            "long" => integer(i64::MIN, i64::MAX),
            "double" => parse_range(details, f64::NEG_INFINITY, f64::INFINITY)
                .map(|(min, max)| Self::Decimal { min, max }),
            "keyword" => Some(Self::Keyword { keywords: details, ignores_case: false }),
            "keyword-in-any-case" => Some(Self::Keyword { keywords: details, ignores_case: true }),
            "list" => Some(Self::List { keywords: details, may_be_empty: false }),
            "list-or-empty" => Some(Self::List { keywords: details, may_be_empty: true }),
            _ => None,
        }
    }

    fn accepts(self, value: &str) -> bool {
        match self {
            Self::Text => true,
            // Pulsar reads any other value as false, also `yes`.
            Self::Boolean => value.to_ascii_lowercase().parse::<bool>().is_ok(),
            Self::Integer { min, max } => {
                value.parse::<i64>().is_ok_and(|number| (min..=max).contains(&number))
            }
            Self::Decimal { min, max } => {
                parse_java_double(value).is_some_and(|number| (min..=max).contains(&number))
            }
            Self::Keyword { keywords, ignores_case: false } => is_listed(keywords, value),
            Self::Keyword { keywords, ignores_case: true } => {
                keywords.split(',').any(|keyword| keyword.eq_ignore_ascii_case(value))
            }
            Self::List { may_be_empty, .. } if value.is_empty() => may_be_empty,
            Self::List { keywords, .. } => {
                value.split(',').all(|item| is_listed(keywords, item.trim()))
            }
        }
    }
}

/// Follows "expected".
impl fmt::Display for ValueType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Text => f.write_str("text"),
            Self::Boolean => f.write_str("true or false"),
            Self::Integer { min: i64::MIN, max: i64::MAX } => f.write_str("a whole number"),
            Self::Integer { min, max: i64::MAX } => write!(f, "a whole number of at least {min}"),
            Self::Integer { min, max } => write!(f, "a whole number from {min} to {max}"),
            Self::Decimal { min, max } => match (min.is_finite(), max.is_finite()) {
                (true, true) => write!(f, "a number from {min} to {max}"),
                (true, false) => write!(f, "a number of at least {min}"),
                (false, true) => write!(f, "a number of at most {max}"),
                (false, false) => f.write_str("a number"),
            },
            Self::Keyword { keywords, .. } => write!(f, "one of {}", keywords.replace(',', ", ")),
            Self::List { keywords, .. } => write!(f, "a list of {}", keywords.replace(',', ", ")),
        }
    }
}

/// Reads `MIN,MAX`, of which either can be empty.
fn parse_range<T: FromStr>(text: &str, lowest: T, highest: T) -> Option<(T, T)> {
    let bound =
        |text: &str, default: T| if text.is_empty() { Some(default) } else { text.parse().ok() };
    let (min, max) = text.split_once(',')?;
    bound(min, lowest).zip(bound(max, highest))
}

/// Unlike Rust, Java takes a suffix, and only one spelling of infinity.
fn parse_java_double(value: &str) -> Option<f64> {
    let number: f64 = value.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(value).parse().ok()?;
    (number.is_finite() || value.ends_with("Infinity")).then_some(number)
}

fn is_listed(keywords: &str, value: &str) -> bool {
    keywords.split(',').any(|keyword| keyword == value)
}
