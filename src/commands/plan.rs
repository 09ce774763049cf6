//! `ackproof plan`: prints the cells and units of a run as a table or as JSON, and starts nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use super::{exit, output};
use crate::commands::error::Error;
use crate::commands::planning::selection::Selection;
use crate::commands::planning::{load, secrets, worker_dirs};
use crate::plan::{self, Plan, Request, Unit, UnitRole};
use crate::reports::server_config;
use crate::reports::text::escape_line;
use crate::suite::{LoadedFiles, Problem, scenario_id};

pub(crate) fn run(selection: &Selection, as_json: bool) -> Result<u8, Error> {
    let suites = selection.load_suites();
    let plan = selection.plan(&suites)?.plan;
    let redacted = secrets::redact_plan(&plan)
        .map_err(|problem| Error::Environment(vec![problem.to_string()]))?;
    let plan = redacted.unwrap_or(plan);
    if as_json {
        // The same plan gives the same bytes.
        return Ok(output::print_json("plan", serde_json::to_string_pretty(&plan)));
    }
    Ok(output::print_result(&table_with_defaults(&plan, &suites.loaded), exit::OK))
}

/// Plans the suites under `paths`. Worker manifests among those files are added to the request.
pub fn plan<P: AsRef<Path>>(paths: &[P], mut request: Request) -> Result<Plan, Vec<Problem>> {
    let loaded = load(paths, &worker_dirs::all());
    for manifest in &loaded.manifests {
        if !request.manifests.contains(&manifest.file) {
            request.manifests.push(manifest.file.clone());
        }
    }
    plan::build(&loaded, &request)
}

/// Lists the cells, the units and the waits that configured timers require.
pub fn table(plan: &Plan) -> String {
    let short_hash = plan.suite_hash.get(..12).unwrap_or(&plan.suite_hash);
    let mut text = format!("profile {}, seed {}, suite {short_hash}\n", plan.profile, plan.seed);
    write_server_configs(plan, &mut text);
    write_cells(plan, &mut text);
    write_units(plan, &mut text);
    write_waits(plan, &mut text);
    text
}

fn write_server_configs(plan: &Plan, text: &mut String) {
    let configs = plan.units.iter().flat_map(|unit| unit.server.configs());
    for headline in BTreeSet::from_iter(configs.map(|(_, config)| server_config::headline(config)))
    {
        let _ = writeln!(text, "{}", escape_line(&headline));
    }
}

/// The table, followed by the default values that each planned scenario uses.
fn table_with_defaults(plan: &Plan, loaded: &LoadedFiles) -> String {
    let mut text = table(plan);
    for (parsed, index, scenario) in loaded.scenarios() {
        let id = scenario_id(&parsed.file, scenario);
        let mut defaults = parsed.source.applied_defaults(index);
        // These repeat the author's text, which is not redacted here.
        defaults.retain(|(key, _)| key != "title" && key != "about");
        if !defaults.is_empty() && plan.cells.iter().any(|cell| cell.scenario == id) {
            let _ = writeln!(text, "\ndefaults of {id}");
            for (key, value) in defaults {
                let _ = writeln!(text, "  {key}: {value}");
            }
        }
    }
    text
}

fn write_cells(plan: &Plan, text: &mut String) {
    let _ = writeln!(text, "\ncells ({})", plan.cells.len());
    let width = plan.cells.iter().map(|cell| cell.id.len()).max().unwrap_or_default();
    for cell in &plan.cells {
        let mut notes = Vec::new();
        if let Some(unsupported) = &cell.unsupported {
            notes.push(format!("unsupported: {}", unsupported.reason));
        } else if cell.only_control {
            notes.push("expected to fail".to_owned());
        } else {
            let setup = match cell.database_pin.as_str() {
                "" => cell.pattern.clone(),
                pin => format!("{}, postgres {pin}", cell.pattern),
            };
            notes.push(setup.trim_start_matches(", ").to_owned());
            notes.extend(cell.values.iter().map(|(name, value)| format!("{name}: {value}")));
            let ids: Vec<&str> = cell.controls.iter().map(|control| control.id.as_str()).collect();
            notes.push(format!("negative controls: {}", ids.join(", ")));
        }
        if let Some(rate) = &cell.rate {
            let runs = rate.others.len() + 1;
            notes.push(format!("{runs} runs, at least {} must pass", rate.at_least));
        }
        notes.extend(cell.known.iter().map(|issue| format!("known deviation: {}", issue.check)));
        notes.extend(cell.expectations.iter().map(|e| format!("version-specific: {}", e.check)));
        let _ = writeln!(text, "  {:width$}  {}", cell.id, notes.join("; "));
    }
}

fn write_units(plan: &Plan, text: &mut String) {
    let _ = writeln!(text, "\nunits ({})", plan.units.len());
    let width = plan.units.iter().map(|unit| unit.id.len()).max().unwrap_or_default();
    for unit in &plan.units {
        let kind = match &unit.role {
            UnitRole::Subject => "subject",
            UnitRole::Control(_) => "control",
            _ => "baseline",
        };
        let events = unit.workload.events;
        let noun = if events == 1 { "event" } else { "events" };
        let wait = seconds(total_wait_ms(unit));
        let limit = unit.limits.deadline_s;
        let _ = writeln!(
            text,
            "  {:width$}  {kind:8}  {events:3} {noun:6}  waits {wait:>6}  deadline {limit:3} s",
            unit.id
        );
    }
}

/// Lists each unit's waits in order, then the longest total of a unit and the total per server.
fn write_waits(plan: &Plan, text: &mut String) {
    let _ = writeln!(text, "\nwaits required by configured timers");
    let mut ms_by_server: BTreeMap<String, u64> = BTreeMap::new();
    for unit in &plan.units {
        let server = format!("{} {}", unit.server.kind, unit.server.pin);
        *ms_by_server.entry(server).or_default() += total_wait_ms(unit);
        for wait in &unit.waits {
            let _ = writeln!(text, "  {:>7}  {}: {}", seconds(wait.ms), unit.id, wait.what);
        }
    }
    if let Some(longest) = plan.units.iter().max_by_key(|unit| total_wait_ms(unit)) {
        let ms = total_wait_ms(longest);
        let _ = writeln!(text, "  {:>7}  longest chain: {}", seconds(ms), longest.id);
    }
    for (server, ms) in ms_by_server {
        let _ = writeln!(text, "  {:>7}  total on {server} if run sequentially", seconds(ms));
    }
}

fn total_wait_ms(unit: &Unit) -> u64 {
    unit.waits.iter().map(|wait| wait.ms).sum()
}

fn seconds(ms: u64) -> String {
    format!("{}.{:02} s", ms / 1000, ms % 1000 / 10)
}
