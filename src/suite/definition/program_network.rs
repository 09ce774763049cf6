//! The addresses outside the run that a service may reach, or can do without.

use super::program::ServiceSpec;
use crate::names::address::Address;

impl ServiceSpec {
    /// Whether `reach` has `any`.
    pub(crate) fn has_open_network(&self) -> bool {
        self.reachable_addresses().contains(&Address::Any)
    }

    pub(crate) fn reachable_addresses(&self) -> Vec<Address> {
        parse_valid(&self.reach)
    }

    pub(crate) fn ignored_addresses(&self) -> Vec<Address> {
        parse_valid(&self.ignore_addresses)
    }

    /// Describes the first entry that is no address.
    pub(super) fn network_error(&self) -> Option<String> {
        let keys = [("reach", &self.reach), ("ignore_addresses", &self.ignore_addresses)];
        keys.into_iter().find_map(|(key, entries)| {
            let error = entries.iter().find_map(|entry| entry.parse::<Address>().err())?;
            Some(format!("`{key}`: {error}"))
        })
    }
}

fn parse_valid(entries: &[String]) -> Vec<Address> {
    entries.iter().filter_map(|entry| entry.parse().ok()).collect()
}
