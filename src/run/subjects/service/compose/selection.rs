//! Finds the Compose service of a unit, and checks that the unit can run it. This starts nothing.

use super::tunnel;
use crate::containers::compose::database::DatabaseSettings;
use crate::containers::compose::stack::{Selection, Stack};
use crate::effects::postgres::migrations;
use crate::plan::Unit;
use crate::plan::external::cluster_file_of;
use crate::suite::compose::container_placeholder;
use crate::suite::program::ProgramSpec;

/// The stacks of these units. Units that are alike, as most are, read their files only once.
pub(crate) fn stacks_of(units: &[Unit]) -> Result<Vec<Stack>, String> {
    let mut checked: Vec<&Unit> = Vec::new();
    let mut stacks = Vec::new();
    for unit in units {
        if !checked.iter().any(|other| has_same_stack(unit, other)) {
            stacks.extend(stack_of(unit)?);
            checked.push(unit);
        }
    }
    Ok(stacks)
}

/// Compares everything that [`stack_of`] reads from a unit.
fn has_same_stack(unit: &Unit, other: &Unit) -> bool {
    unit.broker == other.broker
        && cluster_file_of(&unit.server) == cluster_file_of(&other.server)
        && unit.database.then.is_some() == other.database.then.is_some()
        && unit.programs().eq(other.programs())
}

/// `None` if the unit has no Compose service. The error names what is unsupported.
pub(super) fn stack_of(unit: &Unit) -> Result<Option<Stack>, String> {
    let mut specs = unit.programs().filter_map(|program| program.compose.as_ref());
    let Some(spec) = specs.next() else { return Ok(None) };
    if specs.any(|other| other != spec) {
        return Err(String::from(
            "the programs of a scenario must have the same `compose`: set their `command` instead",
        ));
    }
    if cluster_file_of(&unit.server).is_some() || unit.database.then.is_some() {
        return Err(String::from(
            "a Compose service cannot use an existing cluster or an upgrade of PostgreSQL",
        ));
    }
    let endpoints = unit.programs().flat_map(|program| &program.http);
    let probed: Vec<&str> = unit.programs().flat_map(ProgramSpec::probed_services).collect();
    let mut runner_hosts = tunnel::runner_hosts(unit);
    runner_hosts.extend(probed.iter().map(|name| (*name).to_owned()));
    let selection = Selection {
        service: spec.service.clone(),
        endpoints: endpoints.map(|endpoint| endpoint.name.clone()).collect(),
        runner_hosts,
    };
    let stack = Stack::load(&spec.files, &selection)?;
    let is_dependency = |name: &str| stack.dependencies().any(|service| service.name == name);
    if let Some(name) = probed.iter().find(|name| !is_dependency(name)) {
        let placeholder = container_placeholder(name);
        return Err(format!(
            "`{placeholder}` must name a dependency that ackproof does not replace"
        ));
    }
    let brokers = stack.project.brokers();
    if let Some(other) = brokers.first().filter(|_| !brokers.contains(&unit.broker)) {
        return Err(format!("the broker of the Compose file is {other}, not {}", unit.broker));
    }
    if let Some(database) = &stack.database {
        check_database(unit, database)?;
    }
    Ok(Some(stack))
}

fn check_database(unit: &Unit, database: &DatabaseSettings) -> Result<(), String> {
    let has_schema = unit.programs().any(|program| !program.schema.is_empty());
    let has_migration = unit.programs().any(|program| !program.migrate.is_empty());
    if !database.unsupported_set_up.is_empty() && !has_schema && !has_migration {
        return Err(format!(
            "unsupported Compose features: the PostgreSQL service uses {}; create the tables with \
             `--schema` or `--migrate` (`schema` or `migrate` in a suite)",
            database.unsupported_set_up.join(", ")
        ));
    }
    let has_own_login = |program: &ProgramSpec| {
        let is_login = |value: &String| value.contains("{database") || value.contains("{jdbc_url}");
        program.database_user.is_some() || program.env.values().any(is_login)
    };
    if database.logins.is_empty() && !unit.programs().any(has_own_login) {
        return Err(String::from(
            "unsupported Compose feature: PostgreSQL without a password; set POSTGRES_PASSWORD, \
             or pass `{database}` to the service in a variable",
        ));
    }
    for user in database.logins.keys().map(Some).chain([None]) {
        let names = ProgramSpec {
            database_name: Some(database.name.clone()),
            database_user: user.cloned(),
            ..ProgramSpec::default()
        };
        if let Some(problem) = names.validation_error(false) {
            return Err(format!("in the Compose file, {problem}"));
        }
    }
    for script in database.init_scripts.iter().filter(|_| !has_schema) {
        migrations::read_exact(&script.to_string_lossy())?;
    }
    Ok(())
}

/// Gives the unit's database its name, and returns the schemas to apply. Those of the programs
/// replace the init scripts, and are taken from them because a dependency may need the tables.
pub(super) fn apply_database_settings(unit: &mut Unit, stack: &Stack) -> Vec<String> {
    let has_name = unit.programs().any(|program| program.database_name.is_some());
    let database = stack.database.as_ref();
    let mut schemas = Vec::new();
    for program in unit.workers.values_mut().filter_map(|worker| worker.program.as_mut()) {
        if !has_name {
            program.database_name = database.map(|database| database.name.clone());
        }
        let schema = std::mem::take(&mut program.schema);
        if !schema.is_empty() && !schemas.contains(&schema) {
            schemas.push(schema);
        }
    }
    if schemas.is_empty() {
        let scripts = database.iter().flat_map(|database| &database.init_scripts);
        schemas.extend(scripts.map(|script| script.display().to_string()));
    }
    schemas
}

/// Says what becomes of each service of the project, so that a missing dependency is noticed.
pub(crate) fn describe(stack: &Stack) -> String {
    let started: Vec<&str> = stack.started().map(|service| service.name.as_str()).collect();
    let replaced: Vec<&str> = stack.replaced.iter().map(|service| service.name.as_str()).collect();
    let mut unused: Vec<&str> = stack.project.services.keys().map(String::as_str).collect();
    unused.retain(|name| !started.contains(name) && !replaced.contains(name));
    let mut parts = Vec::new();
    for (verb, names) in [("start", started), ("replace", replaced), ("leave out", unused)] {
        if !names.is_empty() {
            parts.push(format!("{verb} {}", names.join(", ")));
        }
    }
    format!("Compose: {}", parts.join("; "))
}
