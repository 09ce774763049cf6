//! What each client of a cell is told: the options of the story, its controls and its own ones.
//! A story as one client is given it comes in; a problem for each option that the client would
//! refuse comes out. It must never ask anything of a client whose manifest is silent.

use super::unit::Place;
use crate::names::Role;
use crate::suite::control::Story;
use crate::suite::ignored_options::is_ignored;
use crate::suite::manifest::ClientManifest;
use crate::suite::options::own;
use crate::suite::problem::Words;

/// A worker of the story and what is wrong with one of its options there.
pub(super) struct Refused {
    pub(super) worker: String,
    pub(super) option: String,
    value: String,
    pub(super) words: Words,
}

impl Refused {
    /// What tells one from another, wherever it was found.
    pub(super) fn key(&self) -> (String, String, String) {
        (self.worker.clone(), self.option.clone(), self.value.clone())
    }
}

/// Every option that a worker with this client would end for, before it has done anything.
/// Whoever publishes may have another client, and is then left out.
pub(super) fn refused(story: &Story, place: &Place, client: &ClientManifest) -> Vec<Refused> {
    let Some(known) = &client.options else { return Vec::new() };
    let library = &client.library;
    let mut all = Vec::new();
    for (name, spec) in &story.workers {
        let is_other = spec.role.publishes() && place.producer.is_some();
        if is_other || spec.role == Role::Reconciler || spec.program.is_some() {
            continue;
        }
        for (option, value) in spec.options.get(&place.broker).into_iter().flatten() {
            let (message, help) = match known.of(place.broker, spec.role, option) {
                _ if own(option).is_some() => continue,
                Some(values) if values.admit(value) => continue,
                _ if is_ignored(client, place.broker, spec.role, option, value) => continue,
                Some(values) => (
                    format!(
                        "client `{library}` does not support the value `{value}` for `{option}`"
                    ),
                    format!(
                        "supported values: {}; override the value for `{library}` in this \
                         worker's `client_options`",
                        values.in_words()
                    ),
                ),
                None => (
                    format!("the client `{library}` has no option `{option}`"),
                    format!("unset it with `client_options: {{{library}: {{{option}: null}}}}`"),
                ),
            };
            let words = Words::new(message).help(help);
            all.push(Refused {
                worker: name.clone(),
                option: option.clone(),
                value: value.clone(),
                words,
            });
        }
    }
    all
}
