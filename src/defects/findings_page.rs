//! Generates the list of defects in `docs/findings.md`. Only its test uses it.

use super::record::{Defect, Reproduction};
use super::versions::Versions;
use crate::names::manual::assert_generated;

/// Each heading, which other pages link to, with its products.
const SECTIONS: [(&str, &[&str]); 10] = [
    ("Kafka brokers", &["kafka"]),
    ("Other Kafka servers", &["nisshi", "kfake"]),
    ("kafka-clients", &["kafka-clients"]),
    ("kafkajs", &["kafkajs"]),
    ("librdkafka", &["librdkafka", "rdkafka"]),
    ("Pulsar brokers", &["pulsar"]),
    ("Pulsar Java", &["pulsar-client-java"]),
    ("Pulsar Go", &["pulsar-client-go"]),
    ("Pulsar Python", &["pulsar-client-cpp"]),
    ("The pulsar crate", &["pulsar-rs"]),
];

/// The paragraphs of one defect. They leave out most of what `audit` prints.
fn entry(defect: &Defect) -> [String; 3] {
    let mut sentences = Vec::from_iter(defect.hazard.then_some("**Hazard.**"));
    sentences.push(defect.title.as_str());
    sentences.extend(defect.inferred.then_some("The cause is inferred."));
    sentences.extend(defect.notes.as_deref());

    let mut items = Vec::from_iter(versions_item(&defect.product, &defect.versions));
    for (wrapper, versions) in &defect.wrappers {
        items.extend(versions_item(wrapper, versions));
    }
    items.push(format!("- {}", links(&defect.source, &defect.reproduction)));
    [format!("### {}", defect.id), sentences.join(" "), items.join("\n")]
}

/// `None` if no version of the product was run or has a fix.
fn versions_item(product: &str, versions: &Versions) -> Option<String> {
    let mut facts = Vec::new();
    for (label, listed) in [("seen in", &versions.seen_in), ("fixed in", &versions.fixed_in)] {
        if !listed.is_empty() {
            facts.push(format!("{label} {}", listed.join(", ")));
        }
    }
    (!facts.is_empty()).then(|| format!("- `{product}`: {}.", facts.join("; ")))
}

fn links(source: &str, reproduction: &Reproduction) -> String {
    let mut links = vec![format!("[Source]({source})")];
    links.extend(reproduction.program.iter().map(|path| format!("[program](../{path})")));
    links.extend(reproduction.scenarios.iter().map(|glob| format!("`{glob}`")));
    links.join(", ")
}

#[test]
fn the_findings_page_is_current() {
    let mut paragraphs = Vec::new();
    let mut listed_count = 0;
    for (heading, products) in SECTIONS {
        paragraphs.push(format!("## {heading}"));
        for defect in super::all().iter().filter(|one| products.contains(&one.product.as_str())) {
            paragraphs.extend(entry(defect));
            listed_count += 1;
        }
    }
    assert_eq!(listed_count, super::all().len(), "add the new product to SECTIONS");
    let text = paragraphs.join("\n\n") + "\n";
    assert_generated("docs/findings.md", "src/defects/findings_page.rs", &text);
}
