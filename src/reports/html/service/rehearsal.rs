//! Lays out the page for the decision about an upgrade. It is all that a printer gets.

use maud::{Html, html};

use super::{field, prose};
use crate::reports::html::plots;
use crate::reports::html::table_head;
use crate::reports::service::rehearsal::steps::{HEADINGS, Steps};
use crate::reports::service::rehearsal::{Field, List, Rehearsal};
use crate::reports::text::{escape_line, escape_line_max};

/// An upgrade and a rollback of five brokers and five bookies, and the steps that follow them.
const PRINTED_STEPS: usize = 24;
const MAX_STEP_CHARS: usize = 120;

pub(super) fn header(rehearsal: &Rehearsal) -> Html {
    html! {
        header.decision {
            p.brand { "ackproof · upgrade rehearsal" }
            h1 class=(rehearsal.outcome) { (escape_line(&rehearsal.headline)) }
            (fields(&rehearsal.answer))
        }
    }
}

pub(super) fn body(rehearsal: &Rehearsal, root_hash: &str) -> Html {
    html! {
        div.decision id="decision" {
            h2 id="upgrade-steps" { (Rehearsal::STEPS_TITLE) }
            (steps(&rehearsal.steps))
            @for one in &rehearsal.lists { (list(one)) }
            h2 { (Rehearsal::SETUP_TITLE) }
            (fields(&rehearsal.setup(root_hash)))
        }
    }
}

fn fields(fields: &[Field]) -> Html {
    html! { dl { @for (label, text) in fields { (field(label, prose(text))) } } }
}

fn steps(Steps { caption, plot, rows }: &Steps) -> Html {
    html! {
        @if let Some(plot) = plot { (plots::upgrade(plot)) }
        p.soft { (escape_line(caption)) }
        @if !rows.is_empty() {
            div.scroll role="group" aria-labelledby="upgrade-steps" tabindex="0" {
                table {
                    (table_head(&HEADINGS))
                    tbody {
                        @for (index, row) in rows.iter().enumerate() {
                            tr class=[screen_only(index, PRINTED_STEPS)] {
                                @for value in row {
                                    td { (escape_line_max(value, MAX_STEP_CHARS)) }
                                }
                            }
                        }
                    }
                }
            }
            (omitted(rows.len(), PRINTED_STEPS))
        }
    }
}

fn list(List { title, items, max_printed }: &List) -> Html {
    html! {
        h2 { (title) }
        ul {
            @for (index, item) in items.iter().enumerate() {
                li class=[screen_only(index, *max_printed)] { (prose(item)) }
            }
        }
        (omitted(items.len(), *max_printed))
    }
}

fn screen_only(index: usize, max_printed: usize) -> Option<&'static str> {
    (index >= max_printed).then_some("on-screen")
}

fn omitted(count: usize, max_printed: usize) -> Html {
    html! {
        @if count > max_printed {
            p class="on-paper" { "and " (count - max_printed) " more on screen and in summary.md" }
        }
    }
}
