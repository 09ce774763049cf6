//! Lists the settings and the known defects that differ between the versions of an upgrade.

use super::List;
use crate::defects::change::{DefectChange, Effect, between};
use crate::defects::{self, Standing};
use crate::names::release::Release;
use crate::names::{ServerKind, serialized_name};
use crate::reports::service::facts::UpgradeFacts;
use crate::verdict::RunReport;
use crate::verdict::setting_changes::{ChangedDefault, SettingChanges};

const PRINTED_SETTINGS: usize = 10;
const PRINTED_DEFECTS: usize = 5;

pub(super) fn settings(report: &RunReport, upgrade: &UpgradeFacts) -> List {
    let mut items = match report.setting_changes() {
        Some(changes) => setting_items(changes),
        None if upgrade.server == ServerKind::Postgres => {
            vec![String::from("Not compared for PostgreSQL.")]
        }
        None => vec![String::from("Unknown, because a version did not list its settings.")],
    };
    if items.is_empty() {
        items.push(String::from("No key is gone, and no default changes that you rely on."));
    }
    List { title: "Changed settings", items, max_printed: PRINTED_SETTINGS }
}

/// A key that the user sets in vain comes first, and one that nobody sets last.
fn setting_items(changes: &SettingChanges) -> Vec<String> {
    let removed = |is_set: bool| changes.removed.iter().filter(move |key| key.is_set == is_set);
    let mut items = Vec::new();
    items.extend(removed(true).map(|one| format!("`{}` is gone, and your file sets it", one.key)));
    items.extend(changes.defaults.iter().map(changed_default));
    items.extend(removed(false).map(|one| format!("`{}` is gone", one.key)));
    items
}

fn changed_default(change: &ChangedDefault) -> String {
    let show = |value: &str| match value {
        "" => String::from("no value"),
        _ => format!("`{value}`"),
    };
    let note = if change.affects_delivery { " (affects delivery)" } else { "" };
    format!("`{}`{note}: {} → {}", change.key, show(&change.old), show(&change.new))
}

/// Production can use features that the rehearsal did not, so each defect is listed with its needs.
pub(super) fn defects(upgrade: &UpgradeFacts) -> List {
    let product = serialized_name(&upgrade.server);
    let exposures = |version: &str| defects::of_release(&Release::new(&product, version), None);
    let changes = between(&exposures(&upgrade.from), &exposures(&upgrade.to));
    let mut items = Vec::from_iter(changes.iter().filter_map(defect_item));
    if items.is_empty() {
        items.push(String::from("None that ackproof has a record of."));
    }
    List {
        title: "Known defects that the upgrade adds or removes",
        items,
        max_printed: PRINTED_DEFECTS,
    }
}

fn defect_item(change: &DefectChange) -> Option<String> {
    let was_affected = change.old == Standing::Affected;
    let effect = match change.effect() {
        Effect::Added if change.old == Standing::Untested => "May add",
        Effect::Added => "Adds",
        Effect::Removed if was_affected => "Removes",
        Effect::Untested if was_affected => "May keep",
        Effect::Kept | Effect::Removed | Effect::Untested => return None,
    };
    let defect = change.defect;
    let needs = Vec::from_iter(defect.needs.iter().map(|feature| feature.phrase())).join(" and ");
    Some(format!("{effect} {} ({}, with {needs}): {}", defect.id, defect.harm, defect.title))
}
