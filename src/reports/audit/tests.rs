//! Tests verdicts, pairing and wording with the built-in records.

use jiff::civil::date;

use super::*;
use crate::reports::console::Style;

/// A loss of librdkafka from 2.2.0, fixed in 2.13.2.
const FIXED_LOSS: &str = "librdkafka-eof-skips-record";
/// A loss that was seen in 2.6.1 and 2.16.0, and is untested between them.
const SEEN_LOSS: &str = "librdkafka-late-end-txn";
const NOTHING_ACCEPTED: Policy = Policy { accepted: &[], today: date(2027, 1, 8) };

/// From lines of a file, a product and a version.
fn inventory(lines: &[&str]) -> Inventory {
    let to_use = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        let (file, release) = (words[0].to_owned(), Release::new(words[1], words[2]));
        Use { release, bundled: None, relative: file.clone(), file }
    };
    Inventory { uses: lines.iter().map(to_use).collect(), gaps: Vec::new() }
}

fn compare(old: &[&str], new: &[&str]) -> Audit {
    Audit::new(&inventory(new), Some(&inventory(old)), NOTHING_ACCEPTED)
}

fn finding<'a>(audit: &'a Audit, id: &str) -> &'a Finding {
    audit.components[0].defects.iter().find(|finding| finding.id == id).expect(id)
}

#[test]
fn an_accepted_loss_fails_again_after_its_last_day() {
    let new = inventory(&["a librdkafka 2.13.0"]);
    let unaccepted = Audit::new(&new, None, NOTHING_ACCEPTED);
    assert!(finding(&unaccepted, FIXED_LOSS).fails);
    let accept = |expires: &str| {
        let (id, reason) = (FIXED_LOSS.to_owned(), String::from("no EOF events"));
        AcceptedDefect { id, reason, expires: expires.to_owned() }
    };
    let accepted = [accept("2027-01-08"), accept("2026-01-01")];
    for (today, fails) in [(date(2027, 1, 8), false), (date(2027, 1, 9), true)] {
        let audit = Audit::new(&new, None, Policy { accepted: &accepted, today });
        assert_eq!(finding(&audit, FIXED_LOSS).fails, fails, "{today}");
    }
}

#[test]
fn an_update_says_what_it_adds_and_removes() {
    let audit = compare(&["a librdkafka 2.13.0"], &["a librdkafka 2.16.0"]);
    assert_eq!(audit.verdict, Verdict::Fail);
    assert_eq!(finding(&audit, FIXED_LOSS).change, Some(Effect::Removed));
    assert_eq!(finding(&audit, SEEN_LOSS).change, Some(Effect::Added));
    let text = audit.text(Style::Plain);
    assert!(text.starts_with("librdkafka 2.13.0 → 2.16.0 (a)\n  Adds:\n"), "{text}");
    assert!(text.contains("2.13.0 is untested, and may or may not have it."), "{text}");
    assert!(text.contains("Fixed in: librdkafka 2.13.2"), "{text}");
}

#[test]
fn an_untested_version_removes_nothing_and_does_not_fail() {
    let audit = compare(&["a librdkafka 2.6.1"], &["a librdkafka 2.13.0"]);
    assert_eq!(audit.verdict, Verdict::Pass);
    assert_eq!(finding(&audit, FIXED_LOSS).change, Some(Effect::Kept));
    assert_eq!(finding(&audit, SEEN_LOSS).change, Some(Effect::Untested));
    assert!(audit.markdown().contains("may remain from 2.6.1"), "{}", audit.markdown());
}

#[test]
fn another_service_with_the_new_version_does_not_hide_an_update() {
    let new = ["a librdkafka 2.16.0", "b librdkafka 2.16.0"];
    let audit = compare(&["a librdkafka 2.13.0", "b librdkafka 2.16.0"], &new);
    assert_eq!(audit.verdict, Verdict::Fail);
    let text = audit.text(Style::Plain);
    assert!(text.contains("librdkafka 2.16.0 (b)\n  Unchanged."), "{text}");
}

#[test]
fn a_version_that_moves_or_is_repeated_is_no_change() {
    let audit = compare(&["a librdkafka 2.16.0"], &["b librdkafka 2.16.0", "c librdkafka 2.16.0"]);
    assert_eq!(audit.verdict, Verdict::Pass);
    assert!(audit.text(Style::Plain).starts_with("librdkafka 2.16.0 (b, c)\n  Unchanged."));
}

#[test]
fn a_client_that_cannot_be_read_is_not_reported_as_gone() {
    let old = inventory(&["a librdkafka 2.16.0"]);
    let mut new = inventory(&["a sarama 1.46.0"]);
    let is_gone = |audit: &Audit| audit.text(Style::Plain).contains("No longer used.");
    assert!(is_gone(&Audit::new(&new, Some(&old), NOTHING_ACCEPTED)));
    new.gaps
        .push(Gap { product: Some(String::from("librdkafka")), message: String::from("range") });
    let audit = Audit::new(&new, Some(&old), NOTHING_ACCEPTED);
    assert_eq!((audit.verdict, is_gone(&audit)), (Verdict::Inconclusive, false));
}

#[test]
fn a_product_without_records_is_not_called_free_of_defects() {
    let audit = Audit::new(&inventory(&["a sarama 1.46.0"]), None, NOTHING_ACCEPTED);
    for text in [audit.text(Style::Plain), audit.markdown(), audit.junit().expect("XML")] {
        assert!(text.contains("no records of sarama, so its defects are unknown"), "{text}");
    }
}

#[test]
fn the_users_text_stays_text() {
    let mut new = inventory(&["<img>\u{1b}[2J sarama [1](x)"]);
    new.gaps.push(Gap { product: None, message: String::from("<script>\n# heading") });
    let audit = Audit::new(&new, None, NOTHING_ACCEPTED);
    let markdown = audit.markdown();
    for markup in ["<", "[1]", "\n# heading", "\u{1b}"] {
        assert!(!markdown.contains(markup), "{markup}: {markdown}");
    }
    assert!(!audit.text(Style::Plain).contains('\u{1b}'));
    assert!(!audit.junit().expect("XML").contains("<img>"));
}
