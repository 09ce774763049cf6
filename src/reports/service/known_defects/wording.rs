//! The sentences about known defects, in the sections that all formats share.

use super::KnownDefect;
use crate::defects::Standing;
use crate::defects::change::Effect;
use crate::reports::service::result::{Scenario, ServiceFinding, ServiceResult, scenario_names};
use crate::reports::service::sections::Section;
use crate::reports::wording::distinct;

const LABEL: &str = "Known defect";

impl KnownDefect {
    /// Such as `stall in librdkafka 2.16.0`, with its id.
    fn name(&self) -> String {
        format!("{} in {} ({})", self.harm, self.release, self.id)
    }

    fn advice(&self) -> &str {
        self.workaround.as_deref().unwrap_or("No workaround is known.")
    }

    /// One sentence that can follow "Likely cause".
    pub(in crate::reports) fn as_cause(&self) -> String {
        format!("A known defect of {} ({}): {}", self.release, self.id, self.title)
    }

    fn evidence(&self) -> String {
        let features = Vec::from_iter(self.needs.iter().map(|feature| feature.phrase()));
        let trigger = self.trigger.unwrap_or("its trigger");
        format!("The scenario had {}, and failed after {trigger}.", features.join(" and "))
    }

    fn explains(&self, scenario: &Scenario) -> bool {
        self.likely_cause_of.iter().any(|explained| explained.cell == scenario.cell)
    }

    fn change_line(&self) -> Option<String> {
        let change = self.change?;
        let name = self.name();
        Some(match change.effect() {
            Effect::Added if change.old == Standing::Untested => {
                format!("has {name}; the old version is untested")
            }
            Effect::Added => format!("adds {name}"),
            Effect::Kept => format!("keeps {name}"),
            Effect::Removed => format!("removes {name}: {}", self.title),
            Effect::Untested => format!("is untested for {name}: {}", self.title),
        })
    }
}

impl ServiceResult {
    /// One field for each defect of the tested version. Services with one client share theirs.
    pub(in crate::reports) fn add_known_defects(&self, section: &mut Section) {
        let present = self.known_defects.iter().filter(|one| one.standing == Standing::Affected);
        let entries = present.map(|one| format!("{}: {} {}", one.name(), one.title, one.advice()));
        for entry in distinct(entries) {
            section.text(LABEL, &entry);
        }
    }

    /// What the new version does about each defect.
    pub(in crate::reports) fn add_defect_changes(&self, section: &mut Section) {
        let changes = self.known_defects.iter().filter_map(KnownDefect::change_line);
        let lines = distinct(changes.map(|line| format!("the new version {line}")));
        section.text("Defects", &lines.join("\n"));
    }

    /// The defect that is the likely cause of a failed scenario.
    pub(in crate::reports) fn defect_behind(&self, scenario: &Scenario) -> Option<&KnownDefect> {
        self.known_defects.iter().find(|defect| defect.explains(scenario))
    }

    /// Adds the defects that fit a finding's example, and returns whether there are any.
    pub(in crate::reports) fn add_defect_causes(
        &self,
        section: &mut Section,
        finding: &ServiceFinding,
    ) -> bool {
        let fitting =
            self.known_defects.iter().filter(|one| one.explains(&finding.example.scenario));
        let fitting = Vec::from_iter(fitting);
        for (index, defect) in fitting.iter().enumerate() {
            section.text(if index == 0 { "Likely cause" } else { "Or else" }, &defect.as_cause());
            section.text("Evidence", &defect.evidence());
            section.text("Workaround", defect.advice());
        }
        !fitting.is_empty()
    }

    /// For the defects that fit only other scenarios of a finding.
    pub(in crate::reports) fn add_defect_hints(
        &self,
        section: &mut Section,
        finding: &ServiceFinding,
    ) {
        for defect in
            self.known_defects.iter().filter(|one| !one.explains(&finding.example.scenario))
        {
            let others = finding.also_in.iter().map(|failure| &failure.scenario);
            let names = scenario_names(others.filter(|scenario| defect.explains(scenario)));
            if !names.is_empty() {
                section.text(
                    "Hint",
                    &format!("{} It is the likely cause of {names}.", defect.as_cause()),
                );
            }
        }
    }
}
