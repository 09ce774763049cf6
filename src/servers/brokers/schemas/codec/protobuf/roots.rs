//! Finds the folders that Buf resolves a file's imports in.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::super::error::LoadError;
use super::super::files::read_text;
use crate::suite::loading::parse::parse_document_with_line;

/// The roots of the modules and workspaces above a file, nearest first.
pub(super) fn buf_roots(file: &Path) -> Result<Vec<PathBuf>, LoadError> {
    let mut roots = Vec::new();
    for folder in file.ancestors().skip(1) {
        for name in ["buf.yaml", "buf.work.yaml"] {
            let path = folder.join(name);
            if !path.is_file() {
                continue;
            }
            let settings: Value = read_text(&path)
                .and_then(|text| parse_document_with_line(&text).map_err(LoadError::Syntax))
                .map_err(|problem| LoadError::InFile(path, Box::new(problem)))?;
            roots.extend(listed_roots(&settings).into_iter().map(|root| folder.join(root)));
        }
    }
    Ok(roots)
}

/// Version 2 lists `modules`, a version 1 workspace `directories`, and v1beta1 `build.roots`.
fn listed_roots(settings: &Value) -> Vec<&str> {
    let lists = [&settings["modules"], &settings["directories"], &settings["build"]["roots"]];
    let entries = lists.into_iter().filter_map(Value::as_array).flatten();
    let roots: Vec<&str> =
        entries.filter_map(|entry| entry.get("path").unwrap_or(entry).as_str()).collect();
    if roots.is_empty() { vec!["."] } else { roots }
}
