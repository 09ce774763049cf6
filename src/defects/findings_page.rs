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

/// The paragraphs of one defect.
fn entry(defect: &Defect) -> [String; 3] {
    let mut sentences = vec![defect.title.as_str()];
    sentences.extend(defect.inferred.then_some("The cause is inferred."));
    sentences.extend(defect.notes.as_deref());

    let kind = if defect.hazard { "Hazard" } else { "Harm" };
    let harms = Vec::from_iter(defect.harms().map(|harm| harm.to_string())).join(", ");
    let needs = Vec::from_iter(defect.needs.iter().map(|feature| feature.phrase())).join("; ");
    let mut items = vec![format!("- **{kind}: {harms}.** Needs: {needs}.")];
    items.extend(versions_item(&defect.product, &defect.versions));
    for (wrapper, versions) in &defect.wrappers {
        items.extend(versions_item(wrapper, versions));
    }
    let workaround = defect.workaround.as_deref().unwrap_or("None known.");
    items.push(format!("- Workaround: {workaround}"));
    items.push(format!("- {}", links(&defect.source, &defect.reproduction)));
    [format!("### {}", defect.id), sentences.join(" "), items.join("\n")]
}

/// `None` if nothing is known about the product's versions.
fn versions_item(product: &str, versions: &Versions) -> Option<String> {
    let list = |label: &str, listed: &[String]| {
        (!listed.is_empty()).then(|| format!("{label} {}", listed.join(", ")))
    };
    let mut facts = Vec::new();
    facts.extend(list("seen in", &versions.seen_in));
    facts.extend(list("not seen in", &versions.not_seen_in));

    let mut sourced = Vec::new();
    sourced.extend(versions.introduced_in.iter().map(|first| format!("not before {first}")));
    sourced.extend(versions.affected.iter().map(|range| format!("affects `{range}`")));
    sourced.extend(list("fixed in", &versions.fixed_in));
    if let Some(source) = &versions.according_to {
        facts.push(format!("{} (from {source})", sourced.join(" and ")));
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
