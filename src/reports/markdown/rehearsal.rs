//! Lays out the page for the decision about an upgrade in Markdown.

use super::service::{code_block, inline};
use super::{escape, section, table_row, table_rule};
use crate::reports::service::rehearsal::steps::{
    BACKLOG_TITLE, HEADINGS, LATENCY_TITLE, Plot, Steps,
};
use crate::reports::service::rehearsal::{Field, Rehearsal};

/// A job's summary shows no SVG, so the plot is made of these.
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
const MAX_PLOT_COLUMNS: usize = 100;

pub(super) fn sections(rehearsal: &Rehearsal, root_hash: &str) -> Vec<String> {
    let mut parts = vec![format!("# ackproof: {}", escape(&rehearsal.headline))];
    parts.push(fields(&rehearsal.answer).join("\n"));
    parts.extend(section(Rehearsal::STEPS_TITLE, steps(&rehearsal.steps)));
    for list in &rehearsal.lists {
        let items = list.items.iter().map(|item| format!("- {}", inline(item)));
        parts.extend(section(list.title, items.collect()));
    }
    parts.extend(section(Rehearsal::SETUP_TITLE, fields(&rehearsal.setup(root_hash))));
    parts.push(String::from("# Details"));
    parts
}

fn fields(fields: &[Field]) -> Vec<String> {
    fields.iter().map(|(label, text)| format!("- **{label}:** {}", inline(text))).collect()
}

fn steps(Steps { caption, plot, rows }: &Steps) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(plot.iter().map(|plot| code_block("text", &plot_lines(plot)) + "\n"));
    lines.push(escape(caption));
    if !rows.is_empty() {
        lines.extend([String::new(), table_row(&HEADINGS.map(escape)), table_rule(HEADINGS.len())]);
    }
    for row in rows {
        lines.push(table_row(&Vec::from_iter(row.iter().map(|value| escape(value)))));
    }
    lines
}

fn plot_lines(plot: &Plot) -> Vec<String> {
    let samples_per_column = plot.backlog.len().div_ceil(MAX_PLOT_COLUMNS).max(1);
    let mut lines = Vec::new();
    for (title, values) in [(LATENCY_TITLE, &plot.latency_ms), (BACKLOG_TITLE, &plot.backlog)] {
        let peak = values.iter().flatten().copied().max().unwrap_or(0);
        let bar = |column: &[Option<u64>]| match column.iter().flatten().max() {
            Some(value) => BARS[(value * (BARS.len() as u64 - 1) / peak.max(1)) as usize],
            None => ' ',
        };
        lines.push(format!("{title} (peak {peak})"));
        lines.push(values.chunks(samples_per_column).map(bar).collect());
    }
    let columns = plot.backlog.len().div_ceil(samples_per_column) as u64;
    let mut numbers = String::new();
    for mark in &plot.marks {
        let column = (mark.time_ms.start.min(plot.span_ms) * columns / plot.span_ms) as usize;
        let gap = column.saturating_sub(numbers.len()).max(usize::from(!numbers.is_empty()));
        numbers.push_str(&format!("{}{}", " ".repeat(gap), mark.number));
    }
    lines.push(numbers);
    lines
}
