//! Whom each clause of the delivery contract binds, and the documents that it comes from.

/// A header, and then a row for each clause and document. A clause of ackproof's own has no
/// document.
const TABLE: &str = include_str!("clause-sources.tsv");

const ADVICE: &str = "Advice for the application";

#[derive(Debug, Default)]
pub(crate) struct Origin {
    /// Such as `Guarantee of the broker`.
    pub(crate) kind: &'static str,
    pub(crate) documents: Vec<Document>,
}

#[derive(Debug)]
pub(crate) struct Document {
    pub(crate) title: &'static str,
    pub(crate) url: &'static str,
}

/// Whether the clause binds neither a broker nor a client library.
pub(crate) fn is_advice(clause: &str) -> bool {
    origin_of(clause).kind == ADVICE
}

pub(crate) fn origin_of(clause: &str) -> Origin {
    let mut origin = Origin::default();
    for row in TABLE.lines().skip(1) {
        let mut columns = row.split('\t');
        if columns.next() != Some(clause) {
            continue;
        }
        origin.kind = match columns.next() {
            Some("broker") => "Guarantee of the broker",
            Some("client") => "Duty of the client",
            Some("application") => ADVICE,
            _ => "",
        };
        let document = columns.next().zip(columns.next());
        origin.documents.extend(document.map(|(title, url)| Document { title, url }));
    }
    origin
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite::definition::vocabulary::CLAUSES;

    #[test]
    fn every_clause_has_a_kind_and_every_document_an_address() {
        for clause in CLAUSES {
            let origin = origin_of(clause);
            assert!(!origin.kind.is_empty(), "{clause}");
            assert!(origin.documents.iter().all(|one| one.url.starts_with("https://")), "{clause}");
        }
        assert_eq!(origin_of("ACK-3").documents.len(), 2);
    }
}
