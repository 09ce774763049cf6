//! Sums the numeric columns of a table for each key. A history has only digests of the rows, so the
//! sums are taken before those are concealed.

use std::collections::{BTreeMap, BTreeSet};

use super::rows;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::secrets::is_generated;

/// The column of a total that names its key. No table has a column of this name.
pub(super) const KEY_COLUMN: &str = "(key)";
/// Floating-point sums depend on their order in the later digits.
const DECIMALS: usize = 6;
/// A text with this many digits can be a time, such as `2027-W01`.
const YEAR_DIGITS: usize = 4;

pub(crate) fn add_totals(tables: &mut [Table]) {
    let may_be_regrouped = |table: &&mut Table| {
        table.writes > 0 && table.seed.is_none() && table.kind != TableKind::Dlq
    };
    for table in tables.iter_mut().filter(may_be_regrouped) {
        table.totals = totals_of(table);
    }
}

fn totals_of(table: &Table) -> Vec<Row> {
    let mut sums: BTreeMap<Option<String>, BTreeMap<String, i128>> = BTreeMap::new();
    let mut messages = BTreeSet::new();
    for row in rows(table) {
        if table.kind.is_topic() && !messages.insert(&row.values) {
            continue;
        }
        let key = row.values.values().find(|value| value.starts_with("k-") && is_generated(value));
        for (column, value) in &row.values {
            let Some(number) = parse_scaled(value) else { continue };
            let mut add = |group: Option<String>, name: String| {
                let sum = sums.entry(group).or_default().entry(name).or_default();
                *sum = sum.saturating_add(number);
            };
            add(key.cloned(), column.clone());
            for (category_column, category) in categories(table, row) {
                let group = key.map_or_else(|| category.clone(), |key| format!("{key} {category}"));
                add(Some(group), format!("{column} by {category_column}"));
            }
        }
    }
    let to_row = |(key, sums): (Option<String>, BTreeMap<String, i128>)| {
        let sums = sums.into_iter().map(|(column, sum)| (column, format_scaled(sum)));
        let key = key.map(|key| (KEY_COLUMN.to_owned(), key));
        Row { values: sums.chain(key).collect(), ..Row::default() }
    };
    sums.into_iter().map(to_row).collect()
}

/// The parts of a row's primary key that are no time, number or generated id, such as the status
/// in `(day, status)`. A count that moves to another status keeps its total, but not these sums.
fn categories<'a>(
    table: &'a Table,
    row: &'a Row,
) -> impl Iterator<Item = (&'a String, &'a String)> {
    let parts = table.primary_key.iter().filter_map(|column| row.values.get_key_value(column));
    parts.filter(|(_, value)| {
        let digits = value.chars().filter(char::is_ascii_digit).count();
        digits < YEAR_DIGITS && value.contains(char::is_alphabetic) && !is_generated(value)
    })
}

/// A decimal number times 10 to the power of [`DECIMALS`], rounded.
fn parse_scaled(text: &str) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    whole.parse::<i64>().ok()?;
    let digits = format!("{fraction:0<width$}", width = DECIMALS + 1);
    let tenfold: i128 = format!("{whole}{}", digits.get(..=DECIMALS)?).parse().ok()?;
    Some((tenfold + 5 * tenfold.signum()) / 10)
}

fn format_scaled(number: i128) -> String {
    let digits = format!("{:0width$}", number.unsigned_abs(), width = DECIMALS + 1);
    let (whole, fraction) = digits.split_at(digits.len() - DECIMALS);
    let sign = if number < 0 { "-" } else { "" };
    let text = format!("{sign}{whole}.{}", fraction.trim_end_matches('0'));
    text.trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::super::tests::table;
    use super::*;

    #[test]
    fn numbers_are_summed_for_each_generated_key() {
        let rows = "c=k-1 n=10 x=0.1,c=k-1 n=-30 x=0.20000000001,c=k-2 n=100 x=a,c=1st-2027 n=-0.5";
        let expected = table("t", "n=-0.5,(key)=k-1 n=-20 x=0.3,(key)=k-2 n=100");
        assert_eq!(Some(totals_of(&table("t", rows))), expected.rows);
    }

    #[test]
    fn numbers_are_also_summed_for_each_category_of_the_primary_key() {
        let mut counts = table("t", "w=2027-W01 s=ok n=2,w=2027-W02 s=ok n=3,w=2027-W02 s=bad n=1");
        counts.primary_key = vec!["w".into(), "s".into()];
        let totals = totals_of(&counts);
        let pairs = totals.iter().flat_map(|row| &row.values);
        let cells = Vec::from_iter(pairs.map(|(column, value)| format!("{column}={value}")));
        assert_eq!(cells, ["n=6", "(key)=bad", "n by s=1", "(key)=ok", "n by s=5"]);
    }
}
