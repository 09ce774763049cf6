//! Finds free ports on 127.0.0.1. A port is not reserved: another program can take it first, and
//! the caller must then retry with another one.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock};

use super::EnvError;
use super::run_lock::pid_namespace;
use super::settings::PORTS;

/// Below Linux's ephemeral ports, which start at 32768.
const DEFAULT_RANGE: RangeInclusive<u16> = 20_000..=31_999;

/// The search position in [`DEFAULT_RANGE`]. It is shared, because an allocated port may not be
/// bound yet. Concurrent runs start at different positions.
static DEFAULT_POSITION: LazyLock<Arc<AtomicU32>> = LazyLock::new(|| {
    let start = u32::from((std::process::id() as u16) ^ pid_namespace()).wrapping_mul(37);
    Arc::new(AtomicU32::new(start))
});

/// Allocates the ports of one run.
#[derive(Debug, Clone)]
pub(crate) struct PortAllocator {
    /// The range in `ACKPROOF_PORTS`, if it is set.
    fixed_range: Option<RangeInclusive<u16>>,
    position: Arc<AtomicU32>,
}

impl PortAllocator {
    pub(crate) fn new(fixed_range: Option<RangeInclusive<u16>>) -> Self {
        let position =
            if fixed_range.is_some() { Arc::default() } else { Arc::clone(&DEFAULT_POSITION) };
        Self { fixed_range, position }
    }

    /// Returns a free port. Each port of a fixed range is returned only once, while the default
    /// range wraps around.
    pub(crate) fn allocate(&self) -> Result<u16, EnvError> {
        let range = self.fixed_range.as_ref().unwrap_or(&DEFAULT_RANGE);
        let length = u32::from(range.end() - range.start()) + 1;
        for _ in 0..length {
            let position = self.position.fetch_add(1, Ordering::Relaxed);
            if self.fixed_range.is_some() && position >= length {
                break;
            }
            let port = range.start() + (position % length) as u16;
            if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
                return Ok(port);
            }
        }
        Err(self.exhausted_error())
    }

    /// A port for one of the runner's listeners. Without a fixed range it is 0: the kernel chooses.
    pub(crate) fn allocate_for_listener(&self) -> Result<u16, EnvError> {
        if self.fixed_range.is_some() { self.allocate() } else { Ok(0) }
    }

    fn exhausted_error(&self) -> EnvError {
        let Some(range) = &self.fixed_range else {
            let range = format!("{}-{}", DEFAULT_RANGE.start(), DEFAULT_RANGE.end());
            return EnvError::new(
                "no free port",
                format!(
                    "all ports in {range} are in use on 127.0.0.1; set {PORTS} to another range"
                ),
            );
        };
        EnvError::new(
            format!("no free port left in {PORTS}={}-{}", range.start(), range.end()),
            "each broker needs 3 free ports on 127.0.0.1 and each database needs 2; set a wider \
             range, or stop the programs that use these ports",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_differ_and_a_taken_one_is_skipped() {
        let ports = PortAllocator::new(None);
        let first = ports.allocate().expect("a port");
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first)).expect("still free");
        let second = ports.allocate().expect("another port");
        assert_ne!(first, second);
        assert_eq!(ports.allocate_for_listener().expect("any"), 0);
    }

    #[test]
    fn separate_allocators_do_not_repeat_an_unbound_port() {
        let first = PortAllocator::new(None).allocate().expect("a port");
        assert_ne!(PortAllocator::new(None).allocate().expect("another port"), first);
    }

    /// Consecutive ports that were all free a moment ago.
    fn free_range(length: u16) -> RangeInclusive<u16> {
        let mut starts = (21_000..31_000).step_by(usize::from(length));
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        let start = starts.find(|start| (*start..start + length).all(is_free)).expect("a range");
        start..=start + length - 1
    }

    #[test]
    fn a_fixed_range_yields_each_free_port_once_and_then_fails_with_advice() {
        let range = free_range(4);
        let held = TcpListener::bind((Ipv4Addr::LOCALHOST, range.start() + 1)).expect("free");
        let ports = PortAllocator::new(Some(range.clone()));
        let clone = ports.clone();
        let allocated = [ports.allocate(), clone.allocate_for_listener(), ports.allocate()];
        let offsets = allocated.map(|port| port.expect("a port") - range.start());
        assert_eq!(offsets, [0, 2, 3]);
        drop(held);
        let error = clone.allocate().expect_err("exhausted").to_string();
        assert!(error.contains(&format!("{PORTS}={}-{}", range.start(), range.end())), "{error}");
        assert!(error.contains("wider range"), "{error}");
    }
}
