//! Plots throughput, backlog and latency as inline SVG, with the faults of a long unit or the steps
//! of an upgrade shaded.

use std::collections::BTreeMap;

use maud::{Html, html};

use crate::reports::long_runs::{self, format_clock};
use crate::reports::service::rehearsal::steps::{BACKLOG_TITLE, LATENCY_TITLE, Plot};
use crate::reports::text::escape_line;
use crate::verdict::CellReport;
use crate::verdict::series::{IntervalValues, TimeSeries};

const LEFT: f64 = 64.0;
const TOP: f64 = 10.0;
const WIDTH: f64 = 900.0;
const HEIGHT: f64 = 110.0;
/// The room above a panel of an upgrade's plot, for the numbers of the steps or for its title.
const LABEL_HEIGHT: f64 = 18.0;
/// With more faults than this, neighbouring ones share a band.
const MAX_SEPARATE_BANDS: usize = 200;

/// The shading of one or more faults.
struct FaultBand {
    from: f64,
    to: f64,
    title: String,
    merged_faults: u32,
}

pub(super) fn render(cell: &CellReport, series: &TimeSeries) -> Html {
    let bands = fault_bands(cell, series);
    let span_s = series.interval_s * series.backlog.len() as u64;
    let rates = [("effects", &series.effects_per_s), ("published", &series.published_per_s)];
    let latencies = [("median", &series.median_ms), ("maximum", &series.max_ms)];
    html! {
        h4 { "Over time" }
        (plot("Throughput, per second", &rates, &bands, span_s))
        (plot("Largest backlog", &[("as the broker counts it", &series.backlog)], &bands, span_s))
        (plot("Latency from publish to first delivery, in ms", &latencies, &bands, span_s))
        p.soft {
            "Each point covers " (series.interval_s) " s; a gap has no measurement."
            @if !bands.is_empty() { " Shaded bands are confirmed faults; hover for the name." }
            @if series.stride > 1 {
                " The publish rate and latency use 1 in " (series.stride) " events."
            }
        }
        @if let Some(times) = long_runs::recovery_summary(series) {
            p { b { "Recovery: " } (escape_line(&times)) }
        }
    }
}

/// Latency above backlog, on one time axis. Each step is a band with its number.
pub(super) fn upgrade(plot: &Plot) -> Html {
    let x = |ms: u64| (LEFT + WIDTH * (ms as f64 / plot.span_ms as f64).min(1.0)).round();
    let panel_height = LABEL_HEIGHT + TOP + HEIGHT;
    let bottom = LABEL_HEIGHT + 2.0 * panel_height;
    let span_s = plot.span_ms / 1000;
    let tick_s = time_step(span_s);
    let panels = [(LATENCY_TITLE, &plot.latency_ms), (BACKLOG_TITLE, &plot.backlog)];
    let title = "Latency and backlog over time, with the steps shaded";
    html! {
        figure.plot {
            div.scroll tabindex="0" role="group" aria-label=(title) {
                svg viewBox={ "0 0 1000 " (bottom + 24.0) } role="img" aria-label=(title) {
                    @for mark in &plot.marks {
                        @let from = x(mark.time_ms.start);
                        @let width = (x(mark.time_ms.end) - from).max(3.0) - 1.0;
                        rect x=(from) y=(LABEL_HEIGHT) width=(width) height=(2.0 * panel_height) {
                            title { (escape_line(&mark.title)) }
                        }
                        text x=(from + width / 2.0) y=(LABEL_HEIGHT - 4.0) { (mark.number) }
                    }
                    @for (index, (name, values)) in panels.into_iter().enumerate() {
                        @let offset = 2.0 * LABEL_HEIGHT + index as f64 * panel_height;
                        @let peak = values.iter().flatten().copied().max().unwrap_or(0);
                        @let (step, top) = value_axis(peak);
                        g transform={ "translate(0 " (offset) ")" } {
                            text.name x=(LEFT) y="2" { (name) }
                            (value_rules(step, top))
                            path.line0 d=(svg_path(values, top)) {}
                        }
                    }
                    @for second in (0..=span_s / tick_s).map(|nth| nth * tick_s) {
                        text x=(x(second * 1000)) y=(bottom + 18.0) { (format_clock(second)) }
                    }
                }
            }
        }
    }
}

fn fault_bands(cell: &CellReport, series: &TimeSeries) -> Vec<FaultBand> {
    let span_us = series.interval_s as f64 * series.backlog.len() as f64 * 1e6;
    let x = |at_us: u64| {
        (LEFT + WIDTH * (at_us.saturating_sub(series.start_us) as f64 / span_us).min(1.0)).round()
    };
    let confirmed = cell.faults.iter().filter(|fault| fault.landed);
    let kinds: BTreeMap<_, _> = confirmed.map(|fault| (&fault.id, &fault.kind)).collect();
    let mut bands: Vec<FaultBand> = Vec::new();
    for window in &series.faults {
        let Some(kind) = kinds.get(&window.fault) else { continue };
        let from = x(window.from_us);
        let to = x(window.to_us).max(from + 2.0);
        match bands.last_mut() {
            Some(last) if kinds.len() > MAX_SEPARATE_BANDS && from <= last.to => {
                last.to = last.to.max(to);
                last.merged_faults += 1;
            }
            _ => {
                let title = escape_line(&format!("{kind} ({})", window.fault));
                bands.push(FaultBand { from, to, title, merged_faults: 0 });
            }
        }
    }
    bands
}

fn plot(title: &str, lines: &[(&str, &IntervalValues)], bands: &[FaultBand], span_s: u64) -> Html {
    let Some(peak) = lines.iter().flat_map(|(_, values)| values.iter().flatten()).max() else {
        return html! {};
    };
    let (step, top) = value_axis(*peak);
    let tick_s = time_step(span_s);
    html! {
        figure.plot {
            figcaption {
                (title)
                @for (index, (name, _)) in lines.iter().enumerate() {
                    " " span class={ "key line" (index) } { (name) }
                }
            }
            div.scroll tabindex="0" role="group" aria-label=(title) {
                svg viewBox="0 0 1000 142" role="img" aria-label={ (title) ": peak " (peak) } {
                    @for band in bands {
                        rect x=(band.from) y=(TOP) width=(band.to - band.from) height=(HEIGHT) {
                            title {
                                (band.title)
                                @if band.merged_faults > 0 { " and " (band.merged_faults) " more" }
                            }
                        }
                    }
                    (value_rules(step, top))
                    @for second in (0..=span_s / tick_s).map(|nth| nth * tick_s) {
                        @let x = (LEFT + WIDTH * second as f64 / span_s as f64).round();
                        text x=(x) y="138" { (format_clock(second)) }
                    }
                    @for (index, (_, values)) in lines.iter().enumerate().rev() {
                        path class={ "line" (index) } d=(svg_path(values, top)) {}
                    }
                }
            }
        }
    }
}

/// The distance between the rules, and the value of the highest.
fn value_axis(peak: u64) -> (u64, u64) {
    let step = round_step(peak.div_ceil(4));
    (step, peak.div_ceil(step).max(1).saturating_mul(step))
}

fn value_rules(step: u64, top: u64) -> Html {
    html! {
        @for value in (0..=top / step).map(|nth| nth * step) {
            path.rule d={ "M" (LEFT) " " (value_y(value, top)) "h" (WIDTH) } {}
            text.value x=(LEFT - 8.0) y=(value_y(value, top) + 4.0) { (value) }
        }
    }
}

fn value_y(value: u64, top: u64) -> f64 {
    (TOP + HEIGHT * (1.0 - value as f64 / top as f64)).round()
}

fn svg_path(values: &[Option<u64>], top: u64) -> String {
    let points = values.iter().enumerate().filter_map(|(index, value)| {
        let x = (LEFT + WIDTH * (index as f64 + 0.5) / values.len() as f64).round();
        let y = value_y((*value)?, top);
        // A single empty interval is sampling jitter. `h1` keeps an isolated point visible.
        let continues = values[index.saturating_sub(2)..index].iter().any(Option::is_some);
        Some(if continues { format!("L{x} {y}") } else { format!("M{x} {y}h1") })
    });
    points.collect()
}

/// The first of 1, 2, 5, 10, 20 and so on that is at least `minimum`.
fn round_step(minimum: u64) -> u64 {
    let mut steps = (0..19).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    steps.find(|step| *step >= minimum).unwrap_or(minimum)
}

/// The interval between ticks on the time axis, for at most ten intervals.
fn time_step(span_s: u64) -> u64 {
    let mut steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800].into_iter();
    steps.find(|step| step * 10 >= span_s).unwrap_or(span_s.div_ceil(36_000) * 3600)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_breaks_where_nothing_was_measured() {
        let values = [Some(0), Some(10), None, None, Some(5)];
        assert_eq!(svg_path(&values, 10), "M154 120h1L334 10M874 65h1");
        assert_eq!(svg_path(&[Some(0), None, Some(10)], 10), "M214 120h1L814 10");
    }

    #[test]
    fn axes_have_round_steps() {
        assert_eq!([0, 3, 1001].map(round_step), [1, 5, 2000]);
        assert_eq!([7, 700, 86_400].map(time_step), [1, 120, 10_800]);
    }
}
