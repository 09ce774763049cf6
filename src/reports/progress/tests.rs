//! Progress output in a log and on a terminal.

use std::sync::Arc;

use super::*;

#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn plain_output(events: &[ProgressEvent]) -> String {
    output_of(Progress::lines_to, events)
}

fn output_of(create: fn(Box<dyn Write + Send>) -> Progress, events: &[ProgressEvent]) -> String {
    let buffer = SharedBuffer::default();
    let progress = create(Box::new(buffer.clone()));
    events.iter().for_each(|event| progress.show(event));
    progress.finish();
    let bytes = buffer.0.lock().clone();
    String::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn plain_output_has_one_line_per_event() {
    let unit = || String::from("at-least-once/kill@kafka-4.3.1");
    let ending = UnitEnding::Recorded;
    let text = plain_output(&[
        ProgressEvent::PlanReady { cells: 2, units: 5 },
        ProgressEvent::ServerStarting { server: "kafka 4.3.1".into() },
        ProgressEvent::ServerReady { server: "kafka 4.3.1".into(), took_ms: 3049 },
        ProgressEvent::UnitStarted { unit: unit(), ordinal: 1, of: 5 },
        ProgressEvent::UnitEnded { unit: unit(), ending, took_ms: 8500 },
    ]);
    let expected = "plan: 2 cells, 5 units\n\
        server kafka 4.3.1: starting\n\
        server kafka 4.3.1: ready after 3.0 s\n\
        [1/5] at-least-once/kill@kafka-4.3.1: started\n\
        at-least-once/kill@kafka-4.3.1: recorded after 8.5 s\n";
    assert_eq!(text, expected);
}

#[test]
fn control_characters_in_an_error_are_escaped() {
    let detail = String::from("\u{1b}]0;owned\u{7}\u{1b}[2J\r\nfake: recorded");
    let text = plain_output(&[ProgressEvent::ServerFailed { server: "x".into(), detail }]);
    assert_eq!(text.lines().count(), 1, "{text:?}");
    assert!(!text.trim_end_matches('\n').chars().any(char::is_control), "{text:?}");
}

/// A run in two stages, up to its first verdict.
fn two_stages() -> Vec<ProgressEvent> {
    let ended =
        |unit: &str, ending| ProgressEvent::UnitEnded { unit: unit.into(), ending, took_ms: 0 };
    let verdict = CellVerdict {
        ordinal: 1,
        total: 3,
        name: "a".into(),
        title: "A".into(),
        outcome: Some(Outcome::Fail),
        finding: None,
        took_ms: 2500,
    };
    vec![
        ProgressEvent::PlanReady { cells: 1, units: 1 },
        ended("baseline", UnitEnding::Recorded),
        ProgressEvent::PlanReady { cells: 3, units: 6 },
        ProgressEvent::FaultInjected { unit: "a".into(), fault: "kill".into() },
        ended("a", UnitEnding::Recorded),
        ended("b", UnitEnding::Trouble("disk full".into())),
        ProgressEvent::CellJudged { verdict },
    ]
}

const TWO_STAGE_LINES: [&str; 4] = [
    "plan: 1 cell, 1 unit",
    "plan: 3 cells, 6 units",
    "b: error: disk full after 0.0 s",
    "[1/3] FAIL   2.5 s  a: A",
];

#[test]
fn a_log_shows_plans_errors_and_verdicts() {
    let text = output_of(Progress::main_lines_to, &two_stages());
    assert_eq!(text.lines().collect::<Vec<_>>(), TWO_STAGE_LINES);
}

#[test]
fn a_terminal_shows_verdicts_above_one_bar_that_follows_the_plan() {
    let lines = terminal_lines(80, &two_stages());
    assert_eq!(lines.len(), 6, "{lines:#?}");
    assert_eq!(lines[..4], TWO_STAGE_LINES);
    assert!(lines[4].starts_with("50% done"), "{lines:#?}");
    assert!(lines[4].ends_with("1 fault injected, 1 failed, 1 incomplete"), "{lines:#?}");
    assert_eq!(lines[5].matches('█').count(), 40, "{lines:#?}");
}

/// The lines on a terminal of this width after these events.
fn terminal_lines(width: u16, events: &[ProgressEvent]) -> Vec<String> {
    let terminal = indicatif::InMemoryTerm::new(12, width);
    let target = indicatif::ProgressDrawTarget::term_like(Box::new(terminal.clone()));
    let bars = TerminalBars::new(MultiProgress::with_draw_target(target), Style::Plain);
    let progress = Progress::new(ProgressOutput::Terminal(bars));
    events.iter().for_each(|event| progress.show(event));
    progress.show_time_left(Some(Duration::from_secs(5)));
    let lines = terminal.contents().lines().map(str::to_owned).collect();
    progress.finish();
    assert!(!terminal.contents().contains("% done,"), "{}", terminal.contents());
    lines
}

#[test]
fn a_terminal_of_any_width_shows_a_line_per_unit_and_an_overall_line() {
    // Each of these characters takes two columns.
    let names = ["short", &"永".repeat(150)];
    for width in [40_u16, 80, 200] {
        let mut events = vec![ProgressEvent::PlanReady { cells: 1, units: 4 }];
        for unit in names.map(str::to_owned) {
            events.push(ProgressEvent::UnitStarted { unit: unit.clone(), ordinal: 1, of: 4 });
            events.push(ProgressEvent::FaultInjected { unit, fault: "kill".into() });
        }
        let lines = terminal_lines(width, &events);
        assert_eq!(lines.len(), 5, "{lines:#?}");
        assert!(lines[1].ends_with("short: fault kill injected"), "{lines:#?}");
        assert!(lines[2].contains('永') && lines[2].chars().count() <= usize::from(width));
        assert!(lines[3].starts_with("0% done, about "), "{lines:#?}");
        assert!(lines[3].contains("2 faults in"), "{lines:#?}");
        let ending = UnitEnding::Trouble(String::from("gone"));
        events.push(ProgressEvent::UnitEnded { unit: names[0].into(), ending, took_ms: 5 });
        let lines = terminal_lines(width.max(80), &events);
        assert!(lines.iter().any(|line| line == "short: error: gone after 0.0 s"), "{lines:#?}");
        let last = &lines[lines.len() - 2];
        assert!(last.starts_with("25% done") && last.ends_with(", 1 incomplete"), "{last}");
    }
}
