//! Measures how much of a run went to starts that `fast-start` would shorten, in order to suggest
//! it.

use std::time::{Duration, Instant};

use super::fast_start;
use crate::evidence::event::Process;
use crate::host::env::round::PerRound;
use crate::suite::definition::program::ServiceSpec;

/// In the order in which they began.
static STARTS: PerRound<Vec<Start>> = PerRound::new(Vec::new());

struct Start {
    tag: String,
    began: Instant,
    subscribed: Option<Instant>,
}

pub(super) fn note_spawn(unit_tag: &str, process: &Process, service: &ServiceSpec) {
    if !service.fast_start && fast_start::jar_command(service).is_ok() {
        let tag = format!("{unit_tag}/{process}");
        STARTS.lock().push(Start { tag, began: Instant::now(), subscribed: None });
    }
}

pub(super) fn note_started(unit_tag: &str, process: &Process) {
    let tag = format!("{unit_tag}/{process}");
    if let Some(start) = STARTS.lock().iter_mut().rfind(|start| start.tag == tag) {
        start.subscribed = Some(Instant::now());
    }
}

pub(crate) fn advice(run_time: Duration) -> Option<String> {
    advice_for(&STARTS.lock(), run_time)
}

fn advice_for(starts: &[Start], run_time: Duration) -> Option<String> {
    let mut starting_time = Duration::ZERO;
    // The time of parallel starts counts once.
    let mut counted_until = starts.first()?.began;
    for start in starts {
        let Some(subscribed) = start.subscribed else { continue };
        starting_time += subscribed.saturating_duration_since(start.began.max(counted_until));
        counted_until = counted_until.max(subscribed);
    }
    (starting_time > run_time / 2).then(|| {
        format!(
            "starting the JVM took {} s of this run's {} s; to shorten that, pass --fast-start, or \
             add `fast-start: true` to the service file",
            starting_time.as_secs(),
            run_time.as_secs()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_suggested_if_some_jvm_was_starting_for_over_half_of_the_run() {
        let epoch = Instant::now();
        let at = |second: u64| epoch + Duration::from_secs(second);
        let times = [(0, Some(10)), (2, Some(8)), (5, Some(15)), (16, None), (20, Some(25))];
        let starts = times.map(|(began, subscribed)| Start {
            tag: String::new(),
            began: at(began),
            subscribed: subscribed.map(at),
        });
        let advice = advice_for(&starts, Duration::from_secs(39)).expect("advice");
        assert!(advice.starts_with("starting the JVM took 20 s of this run's 39 s;"), "{advice}");
        assert_eq!(advice_for(&starts, Duration::from_secs(40)), None);
        assert_eq!(advice_for(&[], Duration::ZERO), None);
    }
}
