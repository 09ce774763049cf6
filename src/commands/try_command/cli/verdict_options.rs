//! The options of `try` and `chaos` that say which risks fail a run.

use std::collections::BTreeSet;

use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::checks::service::risks::Risk;
use crate::checks::service::risks::policy::AllowEntry;

const ALL_RISKS: &str = "all";

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct VerdictOptions {
    /// Accept this behaviour, such as `tombstone`, or accept it only in one table or topic, as in
    /// `coalescing:balances`. This overrides --deny.
    #[arg(long, value_name = "RISK[:TABLE]", value_delimiter = ',')]
    allow: Vec<AllowEntry>,
    /// Fail if one of these risks is observed, even if it has harmed no event.
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = risk_parser())]
    deny: Vec<String>,
}

impl VerdictOptions {
    pub(super) fn allowed(&self) -> Vec<AllowEntry> {
        BTreeSet::from_iter(&self.allow).into_iter().cloned().collect()
    }

    pub(super) fn denied(&self) -> Vec<Risk> {
        let lists = |name: &str| self.deny.iter().any(|listed| listed == name);
        Risk::ALL.into_iter().filter(|risk| lists(risk.name()) || lists(ALL_RISKS)).collect()
    }
}

fn risk_parser() -> PossibleValuesParser {
    PossibleValuesParser::new(Risk::ALL.into_iter().map(Risk::name).chain([ALL_RISKS]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_denies_every_risk() {
        let options = VerdictOptions { deny: vec![ALL_RISKS.to_owned()], allow: Vec::new() };
        assert_eq!(options.denied(), Risk::ALL);
    }
}
