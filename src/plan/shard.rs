//! Parses `--shard I/N` and assigns cells to shards, so that a plan can run on several machines.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use sha2::{Digest, Sha256};

use crate::names::identity::{CellId, ScenarioId};
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// Takes the place of a file name in problems.
pub(super) const FLAG: &str = "--shard";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shard {
    /// 1-based.
    index: u64,
    count: u64,
}

/// Each variant has the byte range of the mistake.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ParseShardError {
    #[error("invalid shard: expected I/N")]
    MissingSlash(Range<usize>),
    #[error("expected a number")]
    NotANumber(Range<usize>),
    #[error("the shard index and count must be at least 1")]
    Zero(Range<usize>),
    #[error("the shard index exceeds the shard count")]
    IndexTooLarge(Range<usize>),
}

impl FromStr for Shard {
    type Err = ParseShardError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse_number = |span: Range<usize>| match text[span.clone()].parse::<u32>() {
            Ok(0) => Err(ParseShardError::Zero(span)),
            Ok(number) => Ok(u64::from(number)),
            Err(_) => Err(ParseShardError::NotANumber(span)),
        };
        let slash = text.find('/').ok_or(ParseShardError::MissingSlash(0..text.len()))?;
        let count = parse_number(slash + 1..text.len())?;
        let index = parse_number(0..slash)?;
        if index > count {
            return Err(ParseShardError::IndexTooLarge(0..slash));
        }
        Ok(Self { index, count })
    }
}

impl Shard {
    /// Like `from_str`, but the error points at the mistake in the text.
    pub(crate) fn parse(text: &str) -> Result<Self, Problem> {
        use ParseShardError::{IndexTooLarge, MissingSlash, NotANumber, Zero};
        Self::from_str(text).map_err(|error| {
            let help = "use `1/5` for the first of five shards, `2/5` for the second".to_owned();
            let details = ProblemDetails::new(error.to_string()).help(help);
            let (MissingSlash(span) | NotANumber(span) | Zero(span) | IndexTooLarge(span)) = error;
            Problem::at(Rule::BadOption, FLAG, text, span, details)
        })
    }

    /// Depends only on the cell's id, so that a new scenario moves no other cell to another shard.
    pub(crate) fn contains(self, cell_id: &str) -> bool {
        // A hash would spread a few seeds unevenly and leave some shards empty.
        if let Some(seed) = ScenarioId::parse(CellId::parse(cell_id).scenario).chaos_seed() {
            return seed % self.count == self.index % self.count;
        }
        let digest = Sha256::digest(cell_id);
        let hash = digest.iter().take(8).fold(0_u64, |hash, byte| hash << 8 | u64::from(*byte));
        hash % self.count == self.index - 1
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cell_is_in_exactly_one_shard() {
        for count in 1..=7_u32 {
            let shards: Vec<Shard> =
                (1..=count).map(|i| Shard::parse(&format!("{i}/{count}")).unwrap()).collect();
            let mut sizes = vec![0; shards.len()];
            for repetition in 0..200 {
                let cell_id = format!("a/b@kafka-4.3.1+rdkafka-0.39.0#{repetition}");
                let owners: Vec<usize> =
                    (0..shards.len()).filter(|i| shards[*i].contains(&cell_id)).collect();
                assert_eq!(owners.len(), 1, "{cell_id} with {count} shards");
                sizes[owners[0]] += 1;
            }
            assert!(sizes.iter().all(|size| *size > 0), "{sizes:?}");
        }
    }

    #[test]
    fn an_invalid_shard_is_reported_at_its_column() {
        for (text, column) in [
            ("", 1),
            ("2", 1),
            ("0/3", 1),
            ("x/3", 1),
            ("1/x", 3),
            ("1/0", 3),
            ("4/3", 1),
            ("-1/3", 1),
        ] {
            assert_eq!(Shard::parse(text).unwrap_err().column, column, "{text}");
        }
    }
}
