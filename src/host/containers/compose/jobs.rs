//! Recognises the services that prepare something and then exit. Compose has no key for that, so
//! their names, images and commands decide.

use super::project::Service;
use super::shell::{self, file_name};
use super::words::{has_word, is_listed, words_of};

const MIGRATION_WORDS: &str = "migrate migration migrations migrator dbmigrate flyway liquibase \
    alembic goose dbmate sqitch atlas prisma yoyo efbundle schema tables ddl";
const SET_UP_WORDS: &str = "init initdb dbinit initialize initializer setup bootstrap prepare \
    provision createbuckets topics psql createdb";
const SEED_WORDS: &str = "seed seeds seeder fixtures loaddata";
const MAINTENANCE_WORDS: &str = "down downgrade rollback backup test tests e2e makemigrations";
/// `schema-worker` is not a job, but `worker-schema` is.
const LONG_RUNNING_WORDS: &str = "consumer consume worker listener processor subscriber handler \
    service server serve api app registry studio producer relay sink ui";
/// These do no work of their own at the end of a script.
const TRIVIAL_PROGRAMS: &str = "echo printf exit true sleep break done fi }";
/// The word after each of these names the program.
const LAUNCHER_WORDS: &str = "-m -u -jar -- dumb-init docker-init";

/// In the order in which they run, unless `depends_on` gives another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum JobKind {
    Migration,
    SetUp,
    Seed,
    /// A test, a backup or a rollback, which runs only if a service depends on it.
    Maintenance,
}

impl Service {
    pub(super) fn job_kind(&self) -> Option<JobKind> {
        let is_permanent = matches!(self.restart.as_deref(), Some("always" | "unless-stopped"));
        if self.has_ports() || is_permanent {
            return None;
        }
        let command = program_of(&self.last_command());
        if ends_as_long_running(&command) {
            return None;
        }
        // All services of a project can share an image, so its name counts least.
        let image = kind_of(self.software()).filter(|_| !ends_as_long_running(&self.name));
        match (kind_of(&self.name), kind_of(&command)) {
            (_, Some(JobKind::Maintenance)) => Some(JobKind::Maintenance),
            (Some(JobKind::SetUp), Some(kind)) => Some(kind),
            (by_name, by_command) => by_name.or(by_command).or(image),
        }
    }

    /// The words of the last command of its script that does any work.
    pub(super) fn last_command(&self) -> Vec<String> {
        let mut commands = shell::commands_of(self, &|_| None).into_iter();
        commands.rfind(|words| !is_listed(&words[0], TRIVIAL_PROGRAMS)).unwrap_or_default()
    }

    /// A copy that ends after the migration in a command such as `sh -c "migrate && serve"`.
    pub(super) fn leading_migration(&self) -> Option<Self> {
        let mut job = self.clone();
        let script = job.command.as_mut().or(job.entrypoint.as_mut())?.last_mut()?;
        let steps: Vec<&str> = script.split("&&").collect();
        let is_migration = |step: &&str| {
            let words = shlex::split(step).unwrap_or_default();
            kind_of(&program_of(&words)) == Some(JobKind::Migration)
        };
        let last_migration = steps[..steps.len() - 1].iter().rposition(is_migration)?;
        *script = steps[..=last_migration].join("&&");
        Some(job)
    }
}

/// A command's program and subcommands, without folders, extensions and options.
fn program_of(words: &[String]) -> String {
    let names = words.iter().filter(|word| !is_listed(file_name(word), LAUNCHER_WORDS));
    let stems = names.take_while(|word| !word.starts_with('-')).map(|word| {
        let name = file_name(word);
        let parts = name.rsplit_once('.').filter(|(_, extension)| extension.len() <= 3);
        parts.map_or(name, |(stem, _)| stem)
    });
    stems.collect::<Vec<_>>().join(" ")
}

fn ends_as_long_running(text: &str) -> bool {
    words_of(text).last().is_some_and(|word| is_listed(word, LONG_RUNNING_WORDS))
}

fn kind_of(text: &str) -> Option<JobKind> {
    if ends_as_long_running(text) {
        return None;
    }
    if has_word(text, "create creator") && has_word(text, "topic bucket buckets db database") {
        return Some(JobKind::SetUp);
    }
    let kinds = [
        (JobKind::Maintenance, MAINTENANCE_WORDS),
        (JobKind::Seed, SEED_WORDS),
        (JobKind::Migration, MIGRATION_WORDS),
        (JobKind::SetUp, SET_UP_WORDS),
    ];
    kinds.into_iter().find(|(_, words)| has_word(text, words)).map(|(kind, _)| kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_are_told_from_long_running_services() {
        for (name, script, expected) in [
            ("worker-migrations", "", Some(JobKind::Migration)),
            ("once", "python -m app.create_tables && echo ok", Some(JobKind::Migration)),
            ("topic-creator", "node index.js", Some(JobKind::SetUp)),
            ("db-init", "npx prisma db seed", Some(JobKind::Seed)),
            ("migrate", "alembic downgrade base", Some(JobKind::Maintenance)),
            ("migration-worker", "", None),
            ("atlas", "python consumer.py", None),
            ("billing", "alembic upgrade head && python main.py", None),
            ("billing", "dumb-init ./billing --bootstrap-server k --topics a", None),
        ] {
            let command = Some(["sh", "-c", script].map(String::from).to_vec());
            let service = Service { name: name.to_owned(), command, ..Service::default() };
            assert_eq!(service.job_kind(), expected, "{name}: {script}");
        }
    }
}
