//! Suggests the SQL that creates the service's tables.

use std::path::Path;

use super::names::has_word;
use super::repository::{read, stem};
use super::{Draft, Subject};
use crate::host::containers::compose::kind::ServiceKind;

/// Only a suggestion, because a service that applies its own migrations would find them applied.
pub(super) fn suggest_schema(draft: &mut Draft, subject: &Subject) {
    let mut services = subject.project.services.values();
    if subject.has_compose() && services.all(|other| other.kind() != ServiceKind::Postgres) {
        return;
    }
    draft.explain("Unless an init script, a job or the service creates the tables, name the SQL");
    draft.suggest("schema", find_schema(subject).as_deref().unwrap_or("FILE_OR_FOLDER"));
}

/// `None` unless one file or one folder of migrations is the closest to the service.
fn find_schema(subject: &Subject) -> Option<String> {
    let mut files = subject.files(&["sql"]);
    files.retain(|file| !subject.repository.is_test(file) && !subject.is_foreign(file));
    files.retain(|file| read(file).to_ascii_lowercase().contains("create table"));
    let (first, others) = files.split_first()?;
    let schema = folder_or_file(subject, first);
    let closeness = subject.sources.closeness(first);
    let has_rival = others.iter().any(|other| {
        subject.sources.closeness(other) == closeness && folder_or_file(subject, other) != schema
    });
    (!has_rival).then_some(schema)
}

/// The path of the file's folder of migrations, or else its own.
fn folder_or_file(subject: &Subject, file: &Path) -> String {
    let path = subject.repository.relative(file);
    let mut folders = Path::new(&path).ancestors().skip(1);
    let folder = folders.find(|folder| has_word(stem(folder), &["migration"]));
    folder.unwrap_or(Path::new(&path)).display().to_string()
}
