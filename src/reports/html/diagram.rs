//! Draws a cell's timeline as an SVG sequence diagram, with a column for each participant and a
//! row for each entry. Every row has a caption, so that a screen reader can read it as a list.

use maud::{Html, html};

use crate::checks::format_count;
use crate::reports::text::{self, escape_line};
use crate::verdict::timeline::{Timeline, TimelineEntry, TimelineEntryKind};

// Sizes are in pixels. `style.css` depends on them to hide the columns on narrow screens.
const COLUMN_WIDTH: usize = 92;
/// The time is to the left of the first column.
const FIRST_COLUMN_X: usize = 112;
const ROW_HEIGHT: usize = 24;
const HEADER_HEIGHT: usize = 36;
const CHAR_WIDTH: usize = 7;
const BOLD_CHAR_WIDTH: usize = 8;

const MAX_CAPTION_CHARS: usize = 120;
/// The most events, or ranges of events, that a caption names.
const MAX_NAMED: usize = 3;

pub(super) fn first_row_of(timeline: &Timeline, event: &str) -> Option<usize> {
    timeline.entries.iter().position(|entry| entry.events.iter().any(|id| id == event))
}

pub(super) fn timeline(cell_index: usize, timeline: &Timeline) -> Html {
    let subject = match timeline.shown_events.as_slice() {
        [] => String::from("the run"),
        [event] => escape_line(event),
        events => format!("{} events", events.len()),
    };
    let row_id = |row: usize| Some(format!("c{cell_index}m{row}"));
    html! {
        @if !timeline.entries.is_empty() {
            h4 { "Timeline of " (subject) }
            (draw("Timeline", timeline, &timeline.entries, row_id))
            p.soft {
                "Hollow markers are self-reported by a worker; filled ones were observed by the "
                "runner. Times are seconds since the first entry, on the runner's clock."
                @if timeline.omitted_events > 0 {
                    " Not shown: " (format_count(timeline.omitted_events, "more event")) "."
                }
            }
        }
    }
}

pub(super) fn broker_traffic(timeline: &Timeline) -> Html {
    html! {
        @if !timeline.frames.is_empty() {
            details {
                summary { "Broker traffic at the proxy around the fault" }
                (draw("Broker traffic", timeline, &timeline.frames, |_| None))
            }
        }
    }
}

/// `row_id` gives the HTML id of a row, for links to it.
fn draw(
    name: &str,
    timeline: &Timeline,
    entries: &[TimelineEntry],
    row_id: impl Fn(usize) -> Option<String>,
) -> Html {
    // Both diagrams of a cell have the same time origin.
    let start_us = timeline.entries.first().map_or(0, |entry| entry.at_us);
    let captions: Vec<String> =
        entries.iter().map(|entry| caption(entry, &timeline.shown_events)).collect();
    let caption_width = |(entry, caption): (&TimelineEntry, &String)| {
        let char_width =
            if entry.kind == TimelineEntryKind::End { BOLD_CHAR_WIDTH } else { CHAR_WIDTH };
        caption.chars().count() * char_width
    };
    let caption_x = column_x(timeline.participants.len()) - COLUMN_WIDTH / 3;
    let width = caption_x + entries.iter().zip(&captions).map(caption_width).max().unwrap_or(0);
    let height = HEADER_HEIGHT + ROW_HEIGHT * entries.len() + 8;
    html! {
        div.scroll tabindex="0" role="group" aria-label=(name) {
            svg class={ "timeline lanes" (timeline.participants.len()) }
                width=(width) height=(height)
                viewBox={ "0 0 " (width) " " (height) } {
                g aria-hidden="true" {
                    @for (column, participant) in timeline.participants.iter().enumerate() {
                        @let x = column_x(column);
                        text.lane x=(x) y="16" { (text::escape_line_max(participant, 8)) }
                        path.life d={ "M" (x) " 24V" (height) } {}
                    }
                }
                g role="list" {
                    @for (row, (entry, caption)) in entries.iter().zip(&captions).enumerate() {
                        @let y = HEADER_HEIGHT + ROW_HEIGHT * row + ROW_HEIGHT / 2;
                        g role="listitem" id=[row_id(row)] class=[css_class(entry.kind)]
                            transform={ "translate(0 " (y) ")" } {
                            text.at x="76" { (format_time(entry.at_us.saturating_sub(start_us))) }
                            (marker(entry, timeline.participants.len()))
                            text x=(caption_x) { (caption) }
                        }
                    }
                }
            }
        }
    }
}

fn column_x(column: usize) -> usize {
    FIRST_COLUMN_X + COLUMN_WIDTH * column
}

/// The most frequent kind has no class, because a page has thousands of such rows.
fn css_class(kind: TimelineEntryKind) -> Option<&'static str> {
    match kind {
        TimelineEntryKind::Claim => None,
        TimelineEntryKind::Phase => Some("phase"),
        TimelineEntryKind::Seen | TimelineEntryKind::Frame => Some("seen"),
        TimelineEntryKind::Fault => Some("fault"),
        TimelineEntryKind::Heal => Some("heal"),
        TimelineEntryKind::End => Some("end"),
    }
}

fn caption(entry: &TimelineEntry, featured_events: &[String]) -> String {
    let caption = match entry.events.as_slice() {
        [] => entry.words.clone(),
        events => format!("{}: {}", event_list(events, featured_events), entry.words),
    };
    text::escape_line_max(&caption, MAX_CAPTION_CHARS)
}

/// Shortens a list of events. Many consecutive ids become a range. If the list is still too long,
/// the `featured` events come first.
fn event_list(events: &[String], featured: &[String]) -> String {
    let ordinal = |event: &str| event.strip_prefix("e-")?.parse::<u32>().ok().map(u64::from);
    let mut parts: Vec<&[String]> = Vec::new();
    for run in events.chunk_by(|a, b| ordinal(a).is_some_and(|n| ordinal(b) == Some(n + 1))) {
        if run.len() > MAX_NAMED { parts.push(run) } else { parts.extend(run.chunks(1)) }
    }
    if parts.len() > MAX_NAMED {
        parts.sort_by_key(|part| featured.iter().take_while(|event| !part.contains(event)).count());
        parts.truncate(MAX_NAMED);
    }
    let names = parts.iter().map(|part| match *part {
        [from, .., to] => format!("{from} to {to}"),
        single => text::escape_line_max(&single.concat(), 24),
    });
    let list = names.collect::<Vec<_>>().join(", ");
    match events.len() - parts.iter().map(|part| part.len()).sum::<usize>() {
        0 => list,
        more => format!("{list} and {more} more"),
    }
}

/// An arrow between two participants, a dot for one, or a line across all of them.
fn marker(entry: &TimelineEntry, columns: usize) -> Html {
    let last_column_x = column_x(columns) - COLUMN_WIDTH;
    html! {
        @match (entry.from.map(column_x), entry.to.map(column_x)) {
            // The runner read both, but nothing was sent from one to the other.
            (Some(from), Some(to)) if entry.kind == TimelineEntryKind::Seen => {
                circle cx=(from) r="4" {}
                circle cx=(to) r="4" {}
            }
            (Some(from), Some(to)) => {
                @let arrowhead = if to > from { "m-6-4l6 4l-6 4" } else { "m6-4l-6 4l6 4" };
                path d={ "M" (from) " 0H" (to) (arrowhead) } {}
                circle cx=(from) r="4" {}
            }
            (Some(x), None) | (None, Some(x)) => circle cx=(x) r="5" {},
            (None, None) => path d={ "M" (FIRST_COLUMN_X - 12) " 0H" (last_column_x + 12) } {},
        }
    }
}

/// Seconds, as `12.345`.
fn format_time(us: u64) -> String {
    format!("{}.{:03}", us / 1_000_000, us % 1_000_000 / 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_list_includes_the_affected_event() {
        let list = |numbers: &[u32]| {
            let events: Vec<String> = numbers.iter().map(|n| format!("e-{n:04}")).collect();
            event_list(&events, &[String::from("e-0007")])
        };
        assert_eq!(list(&[6, 7]), "e-0006, e-0007");
        assert_eq!(list(&[2, 3, 4, 5, 6, 7, 8]), "e-0002 to e-0008");
        assert_eq!(list(&[1, 2, 4, 7, 9]), "e-0007, e-0001, e-0002 and 2 more");
    }
}
