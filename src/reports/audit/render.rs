//! Renders an audit as console text, Markdown and JUnit. All three have the same sentences.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::{Audit, Component, Finding, Verdict, Version, VersionsByProduct};
use crate::checks::format_count;
use crate::defects::Standing;
use crate::defects::change::Effect;
use crate::names::Outcome;
use crate::reports::console::Style;
use crate::reports::junit::{self, CaseResult, SimpleCase};
use crate::reports::markdown;
use crate::reports::text::escape_line;

const TITLE: &str = "ackproof audit";
const GAPS: &str = "Not audited";
const INSTRUCTION: &str = "To accept a loss that cannot affect you, append its entry to \
    deviations.yaml, with your reason:";
const LIMIT: &str = "The records cover only the versions and features that were tested.";

/// Escapes the user's text. That of the records is ackproof's own, and already Markdown.
type Escape = fn(&str) -> String;

/// Findings of one component under a heading.
struct Group {
    heading: String,
    /// The lines of each finding. The first is its summary.
    items: Vec<Vec<String>>,
}

impl Audit {
    pub(crate) fn text(&self, style: Style) -> String {
        let mut lines = Vec::new();
        for component in &self.components {
            lines.push(escape_line(&component.heading(self.compared)));
            lines.extend(component.note().map(|note| format!("  {}", escape_line(&note))));
            for Group { heading, items } in component.groups(escape_line) {
                lines.push(format!("  {heading}:"));
                for (index, line) in items.iter().flat_map(|item| item.iter().enumerate()) {
                    lines.push(format!("{}{line}", if index == 0 { "    " } else { "      " }));
                }
            }
            lines.push(String::new());
        }
        if !self.gaps.is_empty() {
            lines.push(format!("{GAPS}:"));
            let messages = self.gaps.iter().flat_map(|gap| gap.message.lines());
            lines.extend(messages.map(|line| format!("  {}", escape_line(line))));
            lines.push(String::new());
        }
        if let Some(entries) = self.accepting_entries() {
            lines.push(format!("{INSTRUCTION}\n\n{entries}\n"));
        }
        let (outcome, label) = self.label();
        lines.push(format!("{}: {}", style.paint(outcome, label), self.summary()));
        lines.join("\n") + "\n"
    }

    /// The result comes first, because a long comment is cut at its end.
    pub(crate) fn markdown(&self) -> String {
        let mut blocks = vec![format!("# {TITLE}: {}", self.label().1), self.summary()];
        if !self.gaps.is_empty() {
            let items = self.gaps.iter().map(|gap| format!("- {}", markdown::escape(&gap.message)));
            blocks.push(format!("## {GAPS}\n\n{}", items.collect::<Vec<_>>().join("\n")));
        }
        for component in &self.components {
            blocks.push(format!("## {}", markdown::escape(&component.heading(self.compared))));
            blocks.extend(component.note().map(|note| markdown::escape(&note)));
            for Group { heading, items } in component.groups(markdown::escape) {
                let items = items.iter().map(|lines| format!("- {}", lines.join("\n  - ")));
                blocks.push(format!("### {heading}\n\n{}", items.collect::<Vec<_>>().join("\n")));
            }
        }
        if let Some(entries) = self.accepting_entries() {
            blocks.push(format!("## Accept a loss\n\n{INSTRUCTION}\n\n```yaml\n{entries}\n```"));
        }
        blocks.join("\n\n") + "\n"
    }

    /// One suite for each version, and one case for each of its defects.
    pub(crate) fn junit(&self) -> io::Result<String> {
        let mut suites: BTreeMap<String, Vec<SimpleCase>> = BTreeMap::new();
        for component in &self.components {
            let cases = suites.entry(component.versions(self.compared)).or_default();
            for finding in &component.defects {
                let result = finding.junit_result(component);
                cases.push(SimpleCase { name: finding.id.to_owned(), result });
            }
            if let Some(note) = component.note().filter(|_| component.defects.is_empty()) {
                let name = String::from("known defects");
                cases.push(SimpleCase { name, result: CaseResult::Skipped(note) });
            }
        }
        for (number, gap) in (1..).zip(&self.gaps) {
            let name = format!("{} ({number})", gap.product.as_deref().unwrap_or("versions"));
            let case = SimpleCase { name, result: CaseResult::Error(gap.message.clone()) };
            suites.entry(GAPS.to_owned()).or_default().push(case);
        }
        junit::render_cases(TITLE, suites, &[])
    }

    fn label(&self) -> (Outcome, &'static str) {
        match self.verdict {
            Verdict::Pass => (Outcome::Pass, "PASS"),
            Verdict::Fail => (Outcome::Fail, "FAIL"),
            Verdict::Inconclusive => (Outcome::Inconclusive, "INCONCLUSIVE"),
        }
    }

    fn ids_where(&self, is_counted: fn(&Finding) -> bool) -> BTreeSet<&'static str> {
        let findings = self.components.iter().flat_map(|component| &component.defects);
        findings.filter(|finding| is_counted(finding)).map(|finding| finding.id).collect()
    }

    fn summary(&self) -> String {
        let failing = self.ids_where(|finding| finding.fails).len();
        let affected = self.ids_where(|finding| finding.standing == Standing::Affected).len();
        let untested = self.ids_where(|finding| finding.standing == Standing::Untested).len();
        let subject = if self.compared { "The change adds" } else { "These versions have" };
        let losses = format_count(failing as u64, "known defect");
        let is_unknown_before =
            |finding: &Finding| finding.fails && finding.old_standing == Some(Standing::Untested);
        let caveat = match self.ids_where(is_unknown_before).len() {
            0 => String::new(),
            count => format!(" The old version, untested for {count} of these, may be no better."),
        };
        let result = match self.verdict {
            Verdict::Fail => {
                format!("{subject} {losses} with a loss that you have not accepted.{caveat}")
            }
            Verdict::Pass => format!("{subject} no known loss that you have not accepted."),
            Verdict::Inconclusive => String::from("Not every version could be audited."),
        };
        format!("{result} Known defects: {affected}; untested: {untested}. {LIMIT}")
    }

    /// One YAML document, which starts with its marker so that it can be appended to a file.
    fn accepting_entries(&self) -> Option<String> {
        let ids = self.ids_where(|finding| finding.fails);
        let mut lines = vec![String::from("---\nkind: deviations\ndefects:")];
        for id in &ids {
            lines.push(format!("  - id: {id}"));
            lines.push(String::from("    reason: Say why this loss is acceptable."));
            lines.push(format!("    expires: {}", self.suggested_expiry));
        }
        (!ids.is_empty()).then(|| lines.join("\n"))
    }
}

impl Component {
    /// `confluent-kafka 2.12.1 → 2.16.2, with librdkafka 2.12.1 → 2.16.0`
    fn versions(&self, compared: bool) -> String {
        let sides = || [&self.old, &self.new].into_iter().flatten();
        let mut versions: Vec<&str> = sides().map(|side| side.version.as_str()).collect();
        versions.dedup();
        let mut text = format!("{} {}", self.product, versions.join(" → "));
        let libraries: Option<Vec<_>> = sides().map(|side| side.bundled.as_ref()).collect();
        let mut libraries = libraries.unwrap_or_default();
        libraries.dedup();
        if let Some(first) = libraries.first() {
            let versions = Vec::from_iter(libraries.iter().map(|library| library.version.as_str()));
            text += &format!(", with {} {}", first.product, versions.join(" → "));
        }
        if compared && self.old.is_none() {
            text += ", new";
        }
        text
    }

    fn heading(&self, compared: bool) -> String {
        let files = Vec::from_iter(self.files.iter().map(String::as_str));
        format!("{} ({})", self.versions(compared), files.join(", "))
    }

    /// A sentence in place of a list of defects.
    fn note(&self) -> Option<String> {
        let count = |standing| self.defects.iter().filter(|one| one.standing == standing).count();
        let affected = count(Standing::Affected);
        let untested = count(Standing::Untested);
        if self.new.is_none() {
            Some(String::from("No longer used."))
        } else if !self.has_records {
            Some(format!(
                "ackproof has no records of {}, so its defects are unknown.",
                self.product
            ))
        } else if affected + untested == 0 {
            Some(String::from("No recorded defect applies to this version. It may have others."))
        } else if self.is_unchanged() {
            Some(format!("Unchanged. Known defects: {affected}; untested: {untested}."))
        } else {
            None
        }
    }

    /// None for an unchanged version, whose defects would bury those of the change.
    fn groups(&self, escape: Escape) -> Vec<Group> {
        let mut groups: Vec<Group> = Vec::new();
        for finding in self.defects.iter().filter(|_| !self.is_unchanged()) {
            let heading = finding.heading();
            let item = finding.lines(self, escape);
            match groups.last_mut().filter(|group| group.heading == heading) {
                Some(group) => group.items.push(item),
                None => groups.push(Group { heading: heading.to_owned(), items: vec![item] }),
            }
        }
        groups
    }
}

impl Finding {
    fn heading(&self) -> &'static str {
        match (self.standing, self.change) {
            (Standing::Untested, None) => "Untested in this version",
            (Standing::Untested, Some(_)) => "Untested in the new version",
            (Standing::NotAffected, _) => "Removes",
            (Standing::Affected, None) => "Known defects",
            (Standing::Affected, Some(Effect::Kept)) => "Keeps",
            (Standing::Affected, Some(_)) => "Adds",
        }
    }

    fn lines(&self, component: &Component, escape: Escape) -> Vec<String> {
        let harms = Vec::from_iter(self.harms.iter().map(ToString::to_string));
        let name = format!("{} ({})", self.id, harms.join(", "));
        let old_version = component.old.as_ref().map(|Version { version, .. }| escape(version));
        let old = self.old_standing.zip(old_version);
        if self.standing == Standing::Untested {
            let mut facts = Vec::new();
            facts.extend(list_versions(&self.seen_in).map(|seen| format!("seen in {seen}")));
            facts.extend(list_versions(&self.fixed_in).map(|fixed| format!("fixed in {fixed}")));
            if let Some((Standing::Affected, version)) = old {
                facts.push(format!("may remain from {version}"));
            }
            let separator = if facts.is_empty() { "" } else { ": " };
            return vec![format!("{name}{separator}{}", facts.join("; "))];
        }
        let mut lines = vec![format!("{name}: {}", self.title)];
        if let Some((Standing::Untested, version)) = old {
            lines.push(format!("{version} is untested, and may or may not have it."));
        }
        let fixed_in = list_versions(&self.fixed_in);
        if self.standing == Standing::Affected {
            lines.extend(self.details(fixed_in, escape));
        } else {
            lines.push(fixed_in.map_or_else(
                || String::from("Not seen in the new version, although no fix is recorded."),
                |fixed| format!("Fixed in: {fixed}"),
            ));
        }
        lines
    }

    fn details(&self, fixed_in: Option<String>, escape: Escape) -> Vec<String> {
        let needs = Vec::from_iter(self.needs.iter().map(|feature| feature.phrase()));
        let no_fix = if self.hazard { "none, as it looks deliberate" } else { "none recorded" };
        let mut lines = vec![
            format!("Needs: {}", needs.join(", and ")),
            format!("Workaround: {}", self.workaround.unwrap_or("none known")),
            format!("Fixed in: {}", fixed_in.as_deref().unwrap_or(no_fix)),
            format!("Source: {}", self.source),
        ];
        if self.inferred {
            lines.push(String::from("The symptom was seen, but its cause is inferred."));
        }
        if let Some(acceptance) = &self.acceptance {
            let state = if acceptance.expired { "Acceptance expired on" } else { "Accepted until" };
            lines.push(format!("{state} {}: {}", acceptance.expires, escape(&acceptance.reason)));
        }
        lines
    }

    /// A defect that does not fail the audit is skipped, as is a known deviation in a run.
    fn junit_result(&self, component: &Component) -> CaseResult {
        let lines = self.lines(component, str::to_owned);
        let description = format!("{}: {}", self.heading(), lines.join("\n"));
        match self.standing {
            _ if self.fails => CaseResult::Failure(description),
            Standing::NotAffected => CaseResult::Success,
            Standing::Affected | Standing::Untested => CaseResult::Skipped(description),
        }
    }
}

/// `confluent-kafka 2.16.1, 2.16.2 and librdkafka 2.16.0`, or `None` if there is no version.
fn list_versions(by_product: &VersionsByProduct) -> Option<String> {
    let lists = by_product.iter().map(|(product, list)| format!("{product} {}", list.join(", ")));
    (!by_product.is_empty()).then(|| lists.collect::<Vec<_>>().join(" and "))
}
