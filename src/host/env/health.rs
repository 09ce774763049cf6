//! Measures the runner's scheduling delay and the machine's load, so that overload is not blamed on
//! the subject.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use std::{fs, thread};

use parking_lot::Mutex;

use crate::evidence::event::MIN_GAP_US;

const TICK_INTERVAL: Duration = Duration::from_millis(10);
/// A tick that is at least this late is recorded.
const MIN_GAP: Duration = Duration::from_micros(MIN_GAP_US);

/// Records late ticks of a timer until it is dropped. The timer has its own thread, so that the
/// run's tasks do not delay it.
#[derive(Debug)]
pub(crate) struct HealthMonitor {
    gaps: Arc<Mutex<Vec<TickGap>>>,
}

/// A late tick, which means that the runner was not scheduled for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TickGap {
    /// When the tick finally happened.
    pub(crate) ended: Instant,
    /// How late it was.
    pub length: Duration,
}

impl HealthMonitor {
    pub(crate) fn start() -> Self {
        let gaps = Arc::new(Mutex::new(Vec::new()));
        let for_thread = Arc::downgrade(&gaps);
        let builder = thread::Builder::new().name(String::from("health"));
        if let Err(error) = builder.spawn(move || record_gaps(&for_thread)) {
            tracing::warn!(%error, "cannot start the health monitor thread");
        }
        Self { gaps }
    }

    /// The gaps that ended at or after `since`, in order.
    pub(crate) fn gaps_since(&self, since: Instant) -> Vec<TickGap> {
        let gaps = self.gaps.lock();
        gaps.iter().filter(|gap| gap.ended >= since).copied().collect()
    }
}

/// Ends when the monitor is dropped.
fn record_gaps(gaps: &Weak<Mutex<Vec<TickGap>>>) {
    let mut last_tick = Instant::now();
    while let Some(gaps) = gaps.upgrade() {
        crate::host::wait::sleep_blocking(TICK_INTERVAL);
        let now = Instant::now();
        let length = now.duration_since(last_tick).saturating_sub(TICK_INTERVAL);
        if length >= MIN_GAP {
            let gap = TickGap { ended: now, length };
            gaps.lock().push(gap);
        }
        last_tick = now;
    }
}

/// The one-minute load average, or 0 if it is unavailable.
pub(crate) fn load_1m() -> f64 {
    fs::read_to_string("/proc/loadavg")
        .ok()
        .and_then(|text| text.split_whitespace().next()?.parse().ok())
        .unwrap_or(0.0)
}

/// CPU steal time since boot in clock ticks, or 0 if it is unavailable.
pub(crate) fn steal_ticks() -> u64 {
    const STEAL_COLUMN: usize = 8;
    cpu_ticks(&[STEAL_COLUMN]).unwrap_or(0)
}

/// The time since boot in which CPUs were idle, in clock ticks.
pub(crate) fn idle_ticks() -> Option<u64> {
    const IDLE_AND_IOWAIT_COLUMNS: [usize; 2] = [4, 5];
    cpu_ticks(&IDLE_AND_IOWAIT_COLUMNS)
}

/// The sum of these columns in the line for all CPUs.
fn cpu_ticks(columns: &[usize]) -> Option<u64> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    let fields: Vec<&str> = text.lines().next()?.split_whitespace().collect();
    columns.iter().map(|column| fields.get(*column)?.parse::<u64>().ok()).sum()
}

pub(crate) fn cpu_count() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// The peak resident memory of the process with this folder in `/proc`.
pub(crate) fn peak_memory_kib(folder: &Path) -> Option<u64> {
    let status = fs::read_to_string(folder.join("status")).ok()?;
    let value = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    value.split_whitespace().next()?.parse().ok()
}
