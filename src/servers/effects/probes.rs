//! Stores that only the user's own commands can read, as an effect source. A probe prints one JSON
//! object for each row, and a reset command empties the stores before a unit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use serde_json::Value;

use super::formats::parse_exactly;
use super::rows::MAX_ROWS;
use super::{EffectSource, rows};
use crate::checks::service::StateSpec;
use crate::checks::service::sources::store_alias;
use crate::evidence::event::STORE_COMMAND_PLACE;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::secrets::digest;
use crate::host::env::EnvError;
use crate::host::wait;
use crate::plan::Unit;
use crate::suite::definition::compose::containers_in;

/// Where the errors of these commands say that they happened.
pub(crate) const ERROR_PLACE: &str = STORE_COMMAND_PLACE;
/// A probe can fail while the service holds a lock on its store.
const ATTEMPTS: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Fields that identify a row even if they are numbers.
const KEY_NAMES: [&str; 3] = ["key", "id", "_id"];

/// Runs the probes and the reset command of a unit's services.
#[async_trait]
pub(crate) trait StoreCommands: Sync {
    /// Runs a command with the settings of a worker's program, and returns its standard output.
    async fn run_store_command(
        &self,
        worker: &str,
        command: &[String],
    ) -> Result<Vec<u8>, CommandError>;
    /// Makes the unit inconclusive, and ends its waits.
    fn abort_for_store(&self, error: &EnvError);
    fn is_aborted_for_store(&self) -> bool;
}

/// What a command did, to follow its name in a sentence.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    /// The command exited with an error, which need not last.
    #[error("{0}")]
    Failed(String),
    /// The command cannot start, hangs or cannot be read.
    #[error("{0}")]
    Unusable(String),
    #[error("printed more than {} rows: print only the effects", MAX_ROWS)]
    TooManyRows,
    #[error(
        "printed something else than a JSON object in line {line}: print one object on each line, \
         and other text on stderr"
    )]
    NotAnObject { line: usize },
}

pub(crate) struct ProbedStores<'a> {
    unit: &'a Unit,
    commands: &'a dyn StoreCommands,
    /// By probe, a digest of its rows after the reset.
    initial_states: OnceLock<BTreeMap<String, String>>,
}

struct Probe<'a> {
    name: &'a str,
    worker: &'a str,
    command: &'a [String],
}

impl Probe<'_> {
    fn error(&self, problem: &CommandError) -> EnvError {
        EnvError::new(ERROR_PLACE, format!("probe {} {problem}", self.name))
    }
}

#[async_trait]
impl EffectSource for ProbedStores<'_> {
    async fn provision(&self) -> Result<(), EnvError> {
        self.reset().await?;
        let Some(check) = self.unit.state_check() else { return Ok(()) };
        let mut initial_states = BTreeMap::new();
        for probe in self.probes() {
            let table = match self.read_once(&probe, check).await {
                Ok(table) => table,
                // The service may create the tables that the probe reads.
                Err(CommandError::Failed(_)) => Table::default(),
                Err(problem) => return Err(probe.error(&problem)),
            };
            initial_states.insert(probe.name.to_owned(), digest("", &check.fingerprint(&table)));
        }
        self.initial_states.get_or_init(|| initial_states);
        Ok(())
    }

    /// A probe cannot count writes, so its tables have their rows here too.
    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        let Some(check) = self.unit.state_check() else { return Ok(Vec::new()) };
        self.snapshot(check).await
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        let mut tables = Vec::new();
        for probe in self.probes() {
            // A probe that hangs would otherwise cost its timeout at every step of settling.
            if self.commands.is_aborted_for_store() {
                return Err(EnvError::new(ERROR_PLACE, "a probe or the reset command has failed"));
            }
            let read = self.read(&probe, check).await;
            let table = read.inspect_err(|error| self.commands.abort_for_store(error))?;
            let initial_state = self.initial_states.get().and_then(|all| all.get(probe.name));
            tables.push(Table { initial_state: initial_state.cloned(), ..table });
        }
        Ok(tables)
    }
}

impl<'a> ProbedStores<'a> {
    pub(crate) fn new(unit: &'a Unit, commands: &'a dyn StoreCommands) -> Self {
        Self { unit, commands, initial_states: OnceLock::new() }
    }

    /// A probe that several services name is read once.
    fn probes(&self) -> Vec<Probe<'a>> {
        let mut probes: BTreeMap<&str, Probe<'a>> = BTreeMap::new();
        for (worker, spec) in &self.unit.workers {
            let Some(program) = &spec.program else { continue };
            for (name, command) in &program.probes {
                probes.entry(name.as_str()).or_insert(Probe { name, worker, command });
            }
        }
        probes.into_values().collect()
    }

    async fn reset(&self) -> Result<(), EnvError> {
        let mut done = BTreeSet::new();
        for (worker, spec) in &self.unit.workers {
            let Some(program) = &spec.program else { continue };
            if program.reset.is_empty() || !done.insert(&program.reset) {
                continue;
            }
            if let Err(problem) = self.commands.run_store_command(worker, &program.reset).await {
                return Err(EnvError::new(ERROR_PLACE, format!("the reset command {problem}")));
            }
        }
        Ok(())
    }

    async fn read(&self, probe: &Probe<'_>, check: &StateSpec) -> Result<Table, EnvError> {
        let mut attempt = 1;
        loop {
            match self.read_once(probe, check).await {
                Err(CommandError::Failed(_)) if attempt < ATTEMPTS => attempt += 1,
                outcome => return outcome.map_err(|problem| probe.error(&problem)),
            }
            wait::sleep_until(Instant::now() + RETRY_DELAY).await;
        }
    }

    async fn read_once(&self, probe: &Probe<'_>, check: &StateSpec) -> Result<Table, CommandError> {
        let output = self.commands.run_store_command(probe.worker, probe.command).await?;
        let mut table = parse_table(probe.name, &output, check)?;
        table.aliases.extend(containers_in(probe.command).into_iter().map(store_alias));
        Ok(table)
    }
}

/// The error does not quote the output, which is the user's data.
fn parse_table(name: &str, output: &[u8], check: &StateSpec) -> Result<Table, CommandError> {
    let mut columns = BTreeSet::new();
    let mut parsed = Vec::new();
    for (index, line) in output.split(|byte| *byte == b'\n').enumerate() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        if parsed.len() == MAX_ROWS {
            return Err(CommandError::TooManyRows);
        }
        let Some(Value::Object(fields)) = parse_exactly(line) else {
            return Err(CommandError::NotAnObject { line: index + 1 });
        };
        let row = rows::from_fields(check, fields);
        let outermost = row.values.keys().filter_map(|path| path.split('.').next());
        columns.extend(outermost.map(str::to_owned));
        parsed.push(row);
    }
    Ok(Table {
        kind: TableKind::Probe,
        name: format!("probe {name}"),
        aliases: vec![name.to_owned()],
        primary_key: guess_key(&parsed, &columns).into_iter().collect(),
        columns: columns.into_iter().collect(),
        clocks: rows::clock_columns(&parsed),
        writes: parsed.len() as u64,
        rows: Some(parsed),
        ..Table::default()
    })
}

/// A field with another value in each row. With it, a report can show a changed value instead of a
/// missing and an extra row.
fn guess_key(parsed: &[Row], columns: &BTreeSet<String>) -> Option<String> {
    let is_key = |column: &&str| {
        let values: BTreeSet<&String> =
            parsed.iter().filter_map(|row| row.values.get(*column)).collect();
        let has_text = values.iter().any(|value| value.parse::<f64>().is_err());
        values.len() == parsed.len() && (has_text || KEY_NAMES.contains(column))
    };
    let mut candidates: Vec<&str> = columns.iter().map(String::as_str).filter(is_key).collect();
    candidates.sort_by_key(|column| !KEY_NAMES.contains(column));
    candidates.first().map(|column| (*column).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(output: &str) -> Result<Table, CommandError> {
        parse_table("totals", output.as_bytes(), &StateSpec::default())
    }

    #[test]
    fn each_line_is_a_row_and_a_distinct_name_is_its_key() {
        let output = "{\"cents\": 5, \"customer\": \"k-1\", \"tags\": [\"a\"]}\r\n\n\
            {\"cents\": 7, \"customer\": \"k-2\"}";
        let table = parse(output).expect("a table");
        assert_eq!((table.label().as_str(), table.writes), ("probe totals", 2));
        assert_eq!(table.columns, ["cents", "customer", "tags"]);
        assert_eq!(table.primary_key, ["customer"]);
        assert_eq!(table.rows.expect("rows")[0].values["tags.1"], "a");
        assert_eq!(parse("").expect("a table").writes, 0);
    }

    #[test]
    fn a_long_number_is_not_rounded() {
        let table = parse(r#"{"wei": 100000000000000000001}"#).expect("a table");
        assert_eq!(table.rows.expect("rows")[0].values["wei"], "100000000000000000001");
    }

    #[test]
    fn any_other_line_is_an_error_that_does_not_quote_it() {
        for line in ["PRIVATE", "\"PRIVATE\"", "[{}]", "{\"PRIVATE\":", "{} {}", "7"] {
            let error = parse(&format!("{{}}\n{line}\n")).expect_err(line).to_string();
            assert!(error.contains("in line 2") && !error.contains("PRIVATE"), "{error}");
        }
    }
}
