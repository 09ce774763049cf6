//! Pairs each event with the next one that shares its data. A race often needs one state, such as
//! the last seat, so the events stay near their order, and a second pairing takes the neighbours
//! that the first leaves apart.

use std::collections::{BTreeMap, BTreeSet};

use super::Schedule;
use super::sharing::Sharing;

/// Puts the keys into two partitions, so that the keys of each pair are apart.
#[derive(Debug, Default)]
struct Placement(BTreeMap<u32, Place>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Place {
    /// The keys that pairs connect. They can still change sides together.
    component: u32,
    is_second: bool,
}

impl Placement {
    fn place_of(&mut self, key: u32) -> Place {
        *self.0.entry(key).or_insert(Place { component: key, is_second: false })
    }

    /// Returns false if earlier pairs keep these keys together.
    fn separate(&mut self, key: u32, other_key: u32) -> bool {
        let place = self.place_of(key);
        let other = self.place_of(other_key);
        let are_together = place.is_second == other.is_second;
        if place.component == other.component {
            return !are_together;
        }
        for moved in self.0.values_mut().filter(|one| one.component == other.component) {
            moved.component = place.component;
            moved.is_second ^= are_together;
        }
        true
    }
}

impl Sharing {
    /// At most two schedules, without their hold point.
    pub(crate) fn pairings(&self) -> Vec<Schedule> {
        let first = self.pairing(&[]);
        let second = self.pairing(&first.steps);
        [first, second].into_iter().filter(Schedule::has_pairs).collect()
    }

    fn pairing(&self, earlier_steps: &[Vec<u32>]) -> Schedule {
        let mut waiting = BTreeSet::from_iter(self.keys.keys().copied());
        let mut placement = Placement::default();
        let mut steps = Vec::new();
        while let Some(event) = waiting.pop_first() {
            let mut step = vec![event];
            for (partner, group) in self.partners(event, &waiting) {
                let is_tested = earlier_steps.contains(&vec![event, partner]);
                let mut later = group.range(partner..).filter(|other| waiting.contains(other));
                if is_tested && later.any(|other| self.keys[other] != self.keys[&partner]) {
                    break;
                }
                if !placement.separate(self.keys[&event], self.keys[&partner]) {
                    continue;
                }
                let has_its_key = |other: &u32| self.keys[other] == self.keys[&partner];
                for earlier in Vec::from_iter(waiting.range(..partner).copied().filter(has_its_key))
                {
                    waiting.remove(&earlier);
                    steps.push(vec![earlier]);
                }
                waiting.remove(&partner);
                // Two events that have only each other, as in a join, are held in turn.
                step = if is_tested { vec![partner, event] } else { vec![event, partner] };
                break;
            }
            steps.push(step);
        }
        let in_second = self.keys.iter().filter(|(_, key)| placement.place_of(**key).is_second);
        let second_partition = in_second.map(|(event, _)| *event).collect();
        Schedule { steps, second_partition, ..Schedule::default() }
    }

    /// The waiting events of other keys that share data with this one, the best first.
    fn partners(&self, event: u32, waiting: &BTreeSet<u32>) -> Vec<(u32, &BTreeSet<u32>)> {
        let mut partners = self.neighbours(event, waiting);
        // Data that most events share must not take an event from its own partner, as in a join.
        partners.retain(|(partner, group)| {
            let best = self.neighbours(*partner, waiting).into_iter().next();
            best.is_none_or(|(_, own)| own.contains(&event) || 2 * own.len() >= group.len())
        });
        partners
    }

    fn neighbours(&self, event: u32, waiting: &BTreeSet<u32>) -> Vec<(u32, &BTreeSet<u32>)> {
        let mut neighbours = Vec::new();
        for group in self.groups.iter().filter(|group| group.contains(&event)) {
            let others = group.intersection(waiting);
            let of_other_keys = others.filter(|other| self.keys[other] != self.keys[&event]);
            neighbours.extend(of_other_keys.map(|other| (*other, group)));
        }
        neighbours
    }
}
