//! Decides how many brokers a machine can run for the units that need one to themselves.

use crate::host::env::health::cpu_count;

/// A broker that takes CPU time from the units must serve this many, to be worth its start-up.
const UNITS_PER_BROKER: usize = 8;
/// The same for a broker that starts on a spare core.
const UNITS_PER_BROKER_ON_SPARE_CORE: usize = 3;
const EXTRA_BROKERS_ON_ANY_MACHINE: usize = 3;
/// The same for a broker beyond those. It helps only while the units on all others are waiting.
const UNITS_PER_FURTHER_BROKER: usize = 16;
/// For the runner and the first servers.
const RESERVED_CORES: usize = 2;
/// For the broker and the service that uses it.
const MIB_PER_BROKER: usize = 1536;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Machine {
    cores: usize,
    available_mib: usize,
}

impl Machine {
    pub(crate) fn now() -> Self {
        Self { cores: cpu_count(), available_mib: available_mib().unwrap_or(0) }
    }

    /// How many copies of a broker would shorten a stage of this many units.
    pub(crate) fn extra_brokers(self, units: usize) -> usize {
        let on_any_machine = (units / UNITS_PER_BROKER).min(EXTRA_BROKERS_ON_ANY_MACHINE);
        let spare_cores = self.cores.saturating_sub(RESERVED_CORES);
        let on_spare_cores = spare_cores.min(units / UNITS_PER_BROKER_ON_SPARE_CORE);
        let worthwhile = on_spare_cores.max(units / UNITS_PER_FURTHER_BROKER);
        on_any_machine.max(worthwhile.min(self.available_mib / MIB_PER_BROKER))
    }
}

fn available_mib() -> Option<usize> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kib: usize = value.split_whitespace().next()?.parse().ok()?;
    Some(kib / 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_grow_with_the_cores_the_memory_and_the_work() {
        let extra_brokers = |cores: usize, gib: usize, units: usize| {
            Machine { cores, available_mib: gib * 1024 }.extra_brokers(units)
        };
        assert_eq!(extra_brokers(2, 64, 60), 3);
        assert_eq!(extra_brokers(2, 64, 100), 6);
        assert_eq!(extra_brokers(2, 4, 100), 3);
        assert_eq!(extra_brokers(16, 64, 60), 14);
        assert_eq!(extra_brokers(64, 256, 60), 20);
        assert_eq!(extra_brokers(64, 9, 60), 6);
        assert_eq!(extra_brokers(64, 256, 2), 0);
    }
}
