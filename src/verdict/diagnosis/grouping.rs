//! Groups failures by their cause, because one bug fails many scenarios.

use super::Diagnosis;

/// The indexes of each group. Its simplest failure is first, and the others keep their order.
/// Failures without a cause are grouped by their mechanism, and never under the cause of another.
pub(crate) fn group(diagnoses: &[&Diagnosis]) -> Vec<Vec<usize>> {
    let mut by_precedence: Vec<usize> = (0..diagnoses.len()).collect();
    by_precedence.sort_by_key(|index| {
        let Diagnosis { symptom, cause, complexity, .. } = diagnoses[*index];
        (cause.is_none(), cause.as_ref().map(|cause| cause.kind), *symptom, *complexity)
    });
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for index in by_precedence {
        match groups.iter_mut().find(|group| explains(diagnoses[group[0]], diagnoses[index])) {
            Some(group) => group.push(index),
            None => groups.push(vec![index]),
        }
    }
    for group in &mut groups {
        group[1..].sort_unstable();
    }
    groups
}

fn explains(first: &Diagnosis, other: &Diagnosis) -> bool {
    if first.service() != other.service() || first.needs_no_fault != other.needs_no_fault {
        return false;
    }
    match (&first.cause, &other.cause) {
        (Some(cause), Some(other_cause)) => cause.kind.explains(other_cause.kind),
        (None, None) => {
            first.symptom.resembles(other.symptom) && first.mechanism == other.mechanism
        }
        _ => false,
    }
}
