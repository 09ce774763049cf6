//! Loads only those built-in suites that a request needs. Parsing all of them would take most of
//! the time of a short command.

use std::collections::BTreeSet;
use std::path::Path;

use super::DEFAULT_PROFILE;
use crate::plan::Request;
use crate::plan::needed_properties::needed_properties;
use crate::plan::official::OfficialSet;
use crate::suite::{KnownFolder, LoadedFiles};

/// `None` if the request may need every suite, or if `folder` is not an exact copy of the built-in
/// suites. Any other folder can have a mistake in any file, so all of it has to be validated.
pub(super) fn load_needed(folder: &Path, request: &Request) -> Option<LoadedFiles> {
    let built_in = KnownFolder::read(folder, OfficialSet::newest_hash()?)?;
    let default_profile = request.filters.is_empty().then_some(DEFAULT_PROFILE);
    let profile = request.profile.as_deref().or(default_profile);
    let without_suites = built_in.load(&BTreeSet::new());
    let properties = needed_properties(&without_suites, profile, &request.filters)?;
    // The error for a misspelt or empty selection takes its suggestions from all suites.
    let all_exist = !properties.is_empty() && properties.is_subset(&built_in.properties());
    all_exist.then(|| built_in.load(&properties))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::planning::plan_validated;
    use crate::suite;

    fn request(profile: Option<&str>, filters: &[&str]) -> Request {
        let filters = filters.iter().map(ToString::to_string).collect();
        Request { profile: profile.map(str::to_owned), filters, ..Request::default() }
    }

    #[test]
    fn the_needed_suites_give_the_same_plan_as_all_suites() {
        let all = suite::load(&["suites"]);
        let workers = Path::new("fixtures/workers/python");
        for request in [
            request(None, &[]),
            request(Some("quick"), &["not property(redrive) and not id(inbox/*)"]),
            request(None, &["id(reports/b14-*)", "property(upgrade) and not id(upgrade/killed)"]),
        ] {
            let needed = load_needed(Path::new("suites"), &request).unwrap();
            assert!(needed.suites.len() < all.suites.len());
            assert_eq!(suite::validate(&needed), []);
            let plan = |loaded| plan_validated(loaded, workers, request.clone()).unwrap().plan;
            assert!(plan(&needed) == plan(&all), "{:?}", request.filters);
        }
    }

    #[test]
    fn a_selection_that_does_not_name_its_properties_needs_all_suites() {
        for request in [
            request(Some("core"), &[]),
            request(Some("quik"), &[]),
            request(Some("quick"), &["clause(ACK-1)"]),
            request(None, &["not property(inbox)"]),
            request(None, &["id(inbox/*) or all()"]),
            request(None, &["id(inbox/*)", "id(*/interrupted)"]),
            request(None, &["property(inbx)"]),
            request(None, &["id(inbox/*)", "id("]),
            request(None, &["none()"]),
        ] {
            assert!(load_needed(Path::new("suites"), &request).is_none(), "{request:?}");
        }
    }

    #[test]
    fn an_edit_of_an_unselected_suite_makes_the_whole_copy_load() {
        let copy = tempfile::tempdir().unwrap();
        let mut cp = std::process::Command::new("cp");
        assert!(cp.args(["-R", "suites/."]).arg(copy.path()).status().unwrap().success());
        let quick = request(None, &[]);
        assert!(load_needed(copy.path(), &quick).is_some());
        std::fs::write(copy.path().join("inbox/kept-long-enough.yaml"), "kind: suite\n").unwrap();
        assert!(load_needed(copy.path(), &quick).is_none());
    }
}
