//! Combines a requirements file with the requirements and constraints that it includes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::file::{parse, referenced_path};
use super::formats::{Content, Entry, Format, Reason};
use super::{Clients, DependencyError};
use crate::names::user_file::real_path;

struct Line {
    file: PathBuf,
    entry: Entry,
    is_constraint: bool,
}

pub(super) fn resolve(path: &Path, content: Content) -> Clients {
    let mut clients = Clients::default();
    let lines = read_all(path, content, &mut clients);
    let required = lines.iter().filter(|line| !line.is_constraint);
    let products: BTreeSet<&str> = required.map(|line| line.entry.product).collect();
    for product in products {
        let of_product = lines.iter().filter(|line| line.entry.product == product);
        let is_open = |line: &&Line| line.entry.version.as_ref().is_err_and(Reason::can_be_settled);
        let (open, decided): (Vec<&Line>, Vec<&Line>) = of_product.partition(is_open);
        // A pin for one Python version says nothing about a range for another.
        let is_settled = |range: &Line| {
            decided.iter().any(|pin| match (&pin.entry.marker, &range.entry.marker) {
                (Some(pin_marker), Some(range_marker)) => pin_marker == range_marker,
                _ => true,
            })
        };
        let unsettled = open.into_iter().filter(|line| !line.is_constraint && !is_settled(line));
        for line in unsettled.chain(decided.iter().copied()) {
            clients.add(&line.file, line.entry.clone());
        }
    }
    clients
}

/// Records each file and each error in `clients`.
fn read_all(path: &Path, content: Content, clients: &mut Clients) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut visited = BTreeSet::from([(real_path(path), false)]);
    let mut pending = vec![(path.to_owned(), content, false)];
    while let Some((file, content, is_constraint)) = pending.pop() {
        for include in content.includes {
            if include.path.contains("://") {
                // Without its constraints, a range is reported as unlocked anyway.
                if !include.is_constraint {
                    clients.errors.push(DependencyError::RemoteInclude(file.clone()));
                }
                continue;
            }
            let included = referenced_path(&file, &include.path);
            if visited.insert((real_path(&included), include.is_constraint)) {
                match parse(&included, Format::Requirements) {
                    Ok(content) => pending.push((included, content, include.is_constraint)),
                    Err(error) => clients.errors.push(error),
                }
            }
        }
        let entries = content.entries.into_iter();
        lines.extend(entries.map(|entry| Line { file: file.clone(), entry, is_constraint }));
        clients.files.push(file);
    }
    lines
}
