//! Learns for each program whether to offer it TLS. Some clients require TLS. Others only prefer
//! it, but verify the certificate, and so connect only to a server that declines.

use std::collections::BTreeMap;

use crate::host::env::round::PerRound;

static CHOICES: PerRound<BTreeMap<String, Choice>> = PerRound::new(BTreeMap::new());

/// What a client did after the response to its request for TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reaction {
    UsedTls,
    FailedHandshake,
    /// Some clients reject a certificate without an alert, but this one may also have been killed.
    LeftTls,
    UsedPlainText,
    LeftPlainText,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Choice {
    #[default]
    TryTls,
    TryPlainText,
    Tls,
    PlainText,
    /// One of its clients has used TLS, and another has rejected the certificate.
    PlainTextAfterTls,
    /// The first of those then left without TLS, so the other must fall back by itself.
    TlsRequired,
}

impl Choice {
    fn is_refusal(self) -> bool {
        matches!(self, Self::PlainText | Self::PlainTextAfterTls)
    }
}

pub(super) fn is_offered(program: &str) -> bool {
    let choice = CHOICES.lock().get(program).copied().unwrap_or_default();
    choice != Choice::TryPlainText && !choice.is_refusal()
}

/// Returns whether this reaction settles that the program gets no TLS.
pub(super) fn learn(program: &str, reaction: Reaction) -> bool {
    let mut choices = CHOICES.lock();
    let choice = choices.entry(program.to_owned()).or_default();
    *choice = match (*choice, reaction) {
        (Choice::PlainTextAfterTls, Reaction::LeftPlainText) => Choice::TlsRequired,
        (Choice::PlainText | Choice::PlainTextAfterTls | Choice::TlsRequired, _) => return false,
        (Choice::Tls, Reaction::FailedHandshake) => Choice::PlainTextAfterTls,
        (_, Reaction::FailedHandshake) | (Choice::TryPlainText, Reaction::UsedPlainText) => {
            Choice::PlainText
        }
        (_, Reaction::UsedTls | Reaction::LeftPlainText) => Choice::Tls,
        (Choice::TryTls, Reaction::LeftTls) => Choice::TryPlainText,
        (unchanged, _) => unchanged,
    };
    choice.is_refusal()
}

#[cfg(test)]
mod tests {
    use super::Reaction::*;
    use super::*;

    #[test]
    fn each_program_gets_what_it_has_shown_to_need() {
        for (program, reactions, expected) in [
            ("verifies", vec![FailedHandshake, LeftPlainText], false),
            ("has not connected", vec![], true),
            ("migrates in its own process", vec![UsedTls, FailedHandshake, UsedTls], false),
            ("verifies without an alert", vec![LeftTls, UsedPlainText, LeftPlainText], false),
            ("is killed later", vec![UsedTls, LeftTls], true),
            ("requires TLS, and is killed at once", vec![LeftTls, LeftPlainText, LeftTls], true),
        ] {
            let warnings = reactions.iter().filter(|reaction| learn(program, **reaction)).count();
            assert_eq!(is_offered(program), expected, "{program}");
            assert_eq!(warnings, usize::from(!expected), "{program}");
        }
    }

    #[test]
    fn a_client_that_requires_tls_keeps_it_beside_one_that_falls_back() {
        for reaction in [UsedTls, FailedHandshake, LeftPlainText, FailedHandshake] {
            learn("has two clients", reaction);
        }
        assert!(is_offered("has two clients"));
    }
}
