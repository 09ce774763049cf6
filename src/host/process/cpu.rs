//! Measures how much CPU time a process tree wants, and how long it waits for it. The waiting time
//! in a thread's `schedstat` includes the time for which its cgroup was throttled.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::time::{Duration, Instant};

use super::container::processes::{folder_of, id_beside};
use super::tag::numbered_entries;
use crate::checks::completion::limits::COMPUTING_PERCENT;

/// The kernel counts a wait only when it ends, so the demand is averaged over several samples.
const WINDOW_SAMPLES: usize = 3;
/// Few programs fork from a secondary thread, so those children are listed only this often.
const SAMPLES_PER_SEARCH: u64 = 4;
/// A thread that wakes up only to sleep again loses nothing by waiting. So a wait counts up to this
/// multiple of the thread's running time.
const MAX_WAIT_FACTOR: u32 = 10;

#[derive(Debug, Clone, Copy, Default)]
struct ThreadTimes {
    running: Duration,
    waiting: Duration,
}

/// What the threads of a tree did between two samples.
#[derive(Debug, Clone, Copy, Default)]
struct Interval {
    length: Duration,
    total_running: Duration,
    longest_running: Duration,
    longest_waiting: Duration,
    /// The sum of the waits, each limited by [`MAX_WAIT_FACTOR`].
    delayed_work: Duration,
}

impl Interval {
    fn add_thread(&mut self, thread: ThreadTimes) {
        self.total_running += thread.running;
        self.longest_running = self.longest_running.max(thread.running);
        self.longest_waiting = self.longest_waiting.max(thread.waiting);
        self.delayed_work += thread.waiting.min(thread.running * MAX_WAIT_FACTOR);
    }

    /// Threads that take turns under a lock wait one after another, so their waits add up.
    fn waiting(&self) -> Duration {
        self.longest_waiting.max(self.delayed_work)
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CpuSample {
    /// The share of one CPU that the tree would have used lately if it never had to wait.
    pub demand_percent: u32,
    /// How long its work has waited for a CPU since the previous sample.
    pub starved: Duration,
}

impl CpuSample {
    fn of(window: &VecDeque<Interval>) -> Self {
        let sum = |part: fn(&Interval) -> Duration| window.iter().map(part).sum::<Duration>();
        let unhindered = sum(|interval| interval.length).saturating_sub(sum(Interval::waiting));
        let unhindered = unhindered.max(sum(|interval| interval.longest_running));
        let running = sum(|interval| interval.total_running);
        let percent = running.as_micros() * 100 / unhindered.as_micros().max(1);
        let demand_percent = u32::try_from(percent).unwrap_or(u32::MAX);
        let latest = window.back().copied().unwrap_or_default();
        let waiting =
            if demand_percent > COMPUTING_PERCENT { latest.waiting() } else { latest.delayed_work };
        let starved = waiting.min(latest.length.saturating_sub(latest.longest_running));
        Self { demand_percent, starved }
    }
}

/// Follows a process and its descendants, without listing the machine's other processes.
#[derive(Debug)]
pub(crate) struct TreeSampler {
    pids: BTreeSet<u32>,
    times_by_thread: BTreeMap<u32, ThreadTimes>,
    window: VecDeque<Interval>,
    sampled_at: Instant,
    sample_count: u64,
}

impl TreeSampler {
    pub(crate) fn new(pid: u32, since: Instant) -> Self {
        Self {
            pids: BTreeSet::from([pid]),
            times_by_thread: BTreeMap::new(),
            window: VecDeque::new(),
            sampled_at: since,
            sample_count: 0,
        }
    }

    /// Adds processes that may have been detached from their parent.
    pub(crate) fn adopt(&mut self, pids: BTreeSet<u32>) {
        self.pids.extend(pids);
    }

    pub(crate) fn thread_count(&self) -> usize {
        self.times_by_thread.len()
    }

    /// `None` if the tree has ended, or the kernel has no `schedstat`.
    pub(crate) fn sample(&mut self) -> Option<CpuSample> {
        let mut interval = Interval { length: self.sampled_at.elapsed(), ..Interval::default() };
        self.sampled_at += interval.length;
        let times_by_thread = self.read_threads();
        for (thread, times) in &times_by_thread {
            let earlier = self.times_by_thread.get(thread).copied().unwrap_or_default();
            interval.add_thread(ThreadTimes {
                running: times.running.saturating_sub(earlier.running),
                waiting: times.waiting.saturating_sub(earlier.waiting),
            });
        }
        self.times_by_thread = times_by_thread;
        if self.window.len() == WINDOW_SAMPLES {
            self.window.pop_front();
        }
        self.window.push_back(interval);
        (!self.times_by_thread.is_empty()).then(|| CpuSample::of(&self.window))
    }

    fn read_threads(&mut self) -> BTreeMap<u32, ThreadTimes> {
        let searches_all = self.sample_count.is_multiple_of(SAMPLES_PER_SEARCH);
        self.sample_count += 1;
        let mut times_by_thread = BTreeMap::new();
        let mut unread = std::mem::take(&mut self.pids);
        while let Some(pid) = unread.pop_first() {
            let tasks = folder_of(pid).join("task");
            let threads = numbered_entries(&tasks);
            if threads.is_empty() || !self.pids.insert(pid) {
                continue;
            }
            for thread in threads {
                let folder = tasks.join(thread.to_string());
                let thread = id_beside(pid, thread);
                times_by_thread.extend(read_times(&folder).map(|times| (thread, times)));
                if searches_all || thread == pid {
                    unread.extend(
                        children_of(&folder).into_iter().map(|child| id_beside(pid, child)),
                    );
                }
            }
        }
        times_by_thread
    }
}

fn children_of(thread: &Path) -> Vec<u32> {
    let text = fs::read_to_string(thread.join("children"));
    text.unwrap_or_default().split_whitespace().filter_map(|child| child.parse().ok()).collect()
}

fn read_times(thread: &Path) -> Option<ThreadTimes> {
    let mut file = File::open(thread.join("schedstat")).ok()?;
    let mut buffer = [0_u8; 64];
    let length = file.read(&mut buffer).ok()?;
    let mut fields = std::str::from_utf8(&buffer[..length]).ok()?.split(' ');
    let running = Duration::from_nanos(fields.next()?.parse().ok()?);
    let waiting = Duration::from_nanos(fields.next()?.parse().ok()?);
    Some(ThreadTimes { running, waiting })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The demand and the starved milliseconds, if threads ran and waited this long in a second.
    fn measure(threads_ms: &[(u64, u64)]) -> (u32, u128) {
        let mut interval = Interval { length: Duration::from_secs(1), ..Interval::default() };
        for (running_ms, waiting_ms) in threads_ms {
            interval.add_thread(ThreadTimes {
                running: Duration::from_millis(*running_ms),
                waiting: Duration::from_millis(*waiting_ms),
            });
        }
        let sample = CpuSample::of(&VecDeque::from([interval]));
        (sample.demand_percent, sample.starved.as_millis())
    }

    #[test]
    fn the_demand_of_a_computation_does_not_depend_on_the_load() {
        assert_eq!(measure(&[(1000, 0)]), (100, 0));
        assert_eq!(measure(&[(250, 750)]), (100, 750));
        assert_eq!(measure(&[(10, 990)]), (100, 990));
        assert_eq!(measure(&[(50, 450), (50, 450)]), (100, 900));
    }

    #[test]
    fn a_poller_on_a_busy_host_neither_computes_nor_starves() {
        assert_eq!(measure(&[(4, 600)]), (1, 40));
    }

    #[test]
    fn only_a_running_process_has_a_sample() {
        assert!(TreeSampler::new(std::process::id(), Instant::now()).sample().is_some());
        assert!(TreeSampler::new(u32::MAX, Instant::now()).sample().is_none());
    }
}
