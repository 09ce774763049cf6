//! Renders the steps of an event in a scenario beside its steps without faults.

use maud::{Html, html};

use super::prose;
use crate::reports::text::{escape_line, escape_short};
use crate::reports::timeline::{EventTimeline, change_label};
use crate::verdict::timeline::TimelineEntryKind::{End, Fault};
use crate::verdict::timeline::comparison::Row;
use crate::verdict::timeline::service::Step;

pub(super) fn render(timeline: &EventTimeline) -> Html {
    let is_compared = timeline.has_fault_free_run();
    html! {
        h4 { "Timeline of " (escape_short(&timeline.event)) }
        p.soft {
            "A process that is restarted gets the next number. Requests are shown without values."
            @if is_compared && timeline.first_difference.is_none() {
                " The service took the same steps for this event as without faults."
            }
        }
        table.steps {
            thead {
                tr {
                    @if is_compared { th.fault-free scope="col" { "Without faults" } }
                    th.time scope="col" { "Time" }
                    th scope="col" { "In this scenario" }
                }
            }
            tbody {
                @for (index, row) in timeline.rows.iter().enumerate() {
                    (table_row(timeline, index, row))
                }
            }
        }
    }
}

fn table_row(timeline: &EventTimeline, index: usize, row: &Row) -> Html {
    let is_first = timeline.first_difference == Some(index);
    let log = &timeline.logs[index];
    let kind = row.scenario.as_ref().map(|step| step.entry.kind);
    let class = match kind {
        Some(Fault) => "fault",
        Some(End) => "end",
        _ if row.change.is_some() => "changed",
        None => "absent",
        Some(_) => "same",
    };
    html! {
        tr.(class).first[is_first] {
            @if timeline.has_fault_free_run() {
                td.fault-free { @if let Some(step) = &row.fault_free { (sentence(step)) } }
            }
            td.time { @if let Some(step) = &row.scenario { (timeline.time_of(step)) } }
            td {
                @if is_first { strong.tag { "First difference" } " " }
                @if let Some(change) = row.change { span.tag { (change_label(change)) } " " }
                @if let Some(step) = &row.scenario {
                    (sentence(step))
                } @else if let (Some(step), Some(_)) = (&row.fault_free, row.change) {
                    del { (sentence(step)) }
                }
                @if !log.is_empty() { pre.log { span.unseen { "Log: " } (log.join("\n")) } }
            }
        }
    }
}

fn sentence(step: &Step) -> Html {
    html! {
        @if let Some(process) = &step.process {
            span.soft { (escape_short(&process.to_string())) } " "
        }
        (prose(&step.entry.words))
        @if !step.target.is_empty() { " " code { (escape_line(&step.target)) } }
        (escape_line(&step.remark))
    }
}
