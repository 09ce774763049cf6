//! The timeline of a cell: time goes down, and everybody who took part has a lane.
//! The course of a story comes in; an SVG drawing comes out whose text is a list to be read aloud.
//! It must never tell by colour or place alone: every moment has its words.

use maud::{Markup, html};

use super::words;
use crate::checks::counted;
use crate::reports::text;
use crate::verdict::course::{Course, Moment, MomentKind};

/// Distance of two lanes, in pixels, as everything here. On narrow screens `style.css` takes the
/// lanes out, and counts with these numbers.
const LANE: usize = 92;
/// Where the first lane is; before it stands the time.
const FIRST: usize = 112;
const ROW: usize = 24;
const HEAD: usize = 36;
/// Characters of a moment's words, and the width of one.
const WORDS: usize = 120;
const CHARACTER: usize = 7;
const BOLD: usize = 8;
/// Events that are named in a moment.
const NAMED: usize = 3;

/// The moment in which an event is first told of.
pub(super) fn row_of(course: &Course, event: &str) -> Option<usize> {
    course.moments.iter().position(|moment| moment.events.iter().any(|own| own == event))
}

/// The drawing of the events that matter, with what it leaves out.
pub(super) fn timeline(index: usize, course: &Course) -> Markup {
    if course.moments.is_empty() {
        return html! {};
    }
    html! {
        h4 { "Timeline of " (told(course)) }
        (drawing("Timeline", course, &course.moments, |row| Some(format!("c{index}m{row}"))))
        p.soft {
            "Hollow markers are self-reported by a worker; filled ones were observed by the "
            "runner. Times are seconds since the first entry, on the runner's clock."
            @if course.untold > 0 { " Not shown: " (counted(course.untold, "more event")) "." }
        }
    }
}

/// What passed the link to the broker around the faults.
pub(super) fn frames(course: &Course) -> Markup {
    html! {
        @if !course.frames.is_empty() {
            details {
                summary { "Broker traffic at the proxy around the fault" }
                (drawing("Broker traffic", course, &course.frames, |_| None))
            }
        }
    }
}

/// Moments below each other, each with the id that links to it have.
fn drawing(
    name: &str,
    course: &Course,
    moments: &[Moment],
    id: impl Fn(usize) -> Option<String>,
) -> Markup {
    // Both drawings of a cell count from the same moment.
    let first = course.moments.first().map_or(0, |moment| moment.at_us);
    let said: Vec<String> = moments.iter().map(|moment| said(moment, &course.told)).collect();
    let width_of = |(moment, words): (&Moment, &String)| {
        words.chars().count() * if moment.kind == MomentKind::End { BOLD } else { CHARACTER }
    };
    let longest = moments.iter().zip(&said).map(width_of).max().unwrap_or(0);
    let label = x(course.lanes.len()) - LANE / 3;
    let (width, height) = (label + longest, HEAD + ROW * moments.len() + 8);
    html! {
        div.scroll tabindex="0" role="group" aria-label=(name) {
            svg class={ "timeline lanes" (course.lanes.len()) } width=(width) height=(height)
                viewBox={ "0 0 " (width) " " (height) } {
                g aria-hidden="true" {
                    @for (at, lane) in course.lanes.iter().enumerate() {
                        text.lane x=(x(at)) y="16" { (text::line(lane, 8)) }
                        path.life d={ "M" (x(at)) " 24V" (height) } {}
                    }
                }
                g role="list" {
                    @for (row, (moment, said)) in moments.iter().zip(&said).enumerate() {
                        g role="listitem" id=[id(row)] class=[class(moment.kind)]
                            transform={ "translate(0 " (HEAD + ROW * row + ROW / 2) ")" } {
                            text.at x="76" { (clock(moment.at_us.saturating_sub(first))) }
                            (sign(moment, course.lanes.len()))
                            text x=(label) { (said) }
                        }
                    }
                }
            }
        }
    }
}

fn told(course: &Course) -> String {
    match course.told.as_slice() {
        [] => String::from("the run"),
        [one] => words(one),
        several => format!("{} events", several.len()),
    }
}

fn x(lane: usize) -> usize {
    FIRST + LANE * lane
}

/// The most frequent kind has none: a page has thousands of them.
fn class(kind: MomentKind) -> Option<&'static str> {
    match kind {
        MomentKind::Claim => None,
        MomentKind::Phase => Some("phase"),
        MomentKind::Seen | MomentKind::Frame => Some("seen"),
        MomentKind::Fault => Some("fault"),
        MomentKind::Heal => Some("heal"),
        MomentKind::End => Some("end"),
    }
}

/// The events that a moment is about, and what it says.
fn said(moment: &Moment, told: &[String]) -> String {
    let said = match moment.events.as_slice() {
        [] => moment.words.clone(),
        events => format!("{}: {}", event_list(events, told), moment.words),
    };
    text::line(&said, WORDS)
}

/// Shortens a list of events. Consecutive ids become a range, and those in `first` lead.
fn event_list(events: &[String], first: &[String]) -> String {
    let number = |event: &str| event.strip_prefix("e-")?.parse::<u32>().ok().map(u64::from);
    let runs = events.chunk_by(|a, b| number(a).is_some_and(|n| number(b) == Some(n + 1)));
    let mut parts: Vec<&[String]> =
        runs.flat_map(|run| run.chunks(if run.len() > NAMED { run.len() } else { 1 })).collect();
    if parts.len() > NAMED {
        parts.sort_by_key(|part| first.iter().take_while(|event| !part.contains(event)).count());
        parts.truncate(NAMED);
    }
    let named = parts.iter().map(|part| match *part {
        [from, .., to] => format!("{from} to {to}"),
        single => text::line(&single.concat(), 24),
    });
    let named = named.collect::<Vec<_>>().join(", ");
    match events.len() - parts.iter().map(|part| part.len()).sum::<usize>() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// An arrow from who did it to whom, a dot where it concerns one lane, a line where all.
fn sign(moment: &Moment, lanes: usize) -> Markup {
    let (from, to) = (moment.lane.map(x), moment.to.map(x));
    html! {
        @match (from, to) {
            // Two places that were looked at: nothing went from one to the other.
            (Some(from), Some(to)) if moment.kind == MomentKind::Seen => {
                circle cx=(from) r="4" {}
                circle cx=(to) r="4" {}
            }
            (Some(from), Some(to)) => {
                path d={ "M" (from) " 0H" (to) (if to > from { "m-6-4l6 4l-6 4" }
                    else { "m6-4l-6 4l6 4" }) } {}
                circle cx=(from) r="4" {}
            }
            (Some(at), None) | (None, Some(at)) => circle cx=(at) r="5" {},
            (None, None) => path d={ "M" (FIRST - 12) " 0H" (x(lanes) - LANE + 12) } {},
        }
    }
}

/// `12.345`
fn clock(us: u64) -> String {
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
