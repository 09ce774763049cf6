//! Share groups: their settings, and which records each is done with, as the coordinator keeps it.
//! A group and a topic come in; the state of every partition comes out, record by record.
//! It must never name a leader epoch when it asks: the coordinator would take it for a new leader.

use std::collections::BTreeMap;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rdkafka::admin::{AlterConfig, ResourceSpecifier};

use super::client::REQUEST_LIMIT;
use super::wire::{self, Answer, Request};
use super::{KafkaObserver, LOOK_EVERY, options, trouble};
use crate::brokers::BrokerError;
use crate::evidence::cursor::Done;
use crate::suite::model::{Destination, SubscriptionType};
use crate::wait::{self, Seen};

/// Where nothing else is said: nobody may miss what was published before the first member came, and
/// a member hears of its partitions with a heartbeat.
const DEFAULTS: [(&str, &str); 2] =
    [("share.auto.offset.reset", "earliest"), ("share.heartbeat.interval.ms", "200")];

/// Metadata, which tells a topic's id.
const METADATA: (i16, i16) = (3, 12);
/// `FindCoordinator`, and its word for the coordinator of a share group's partition.
const FIND_COORDINATOR: (i16, i16) = (10, 6);
const SHARE: u8 = 2;
/// `ReadShareGroupState`, which the leader of a partition asks too. `DescribeShareGroupOffsets` is
/// the call for administrators, and knows where a partition begins, but not the records after that.
const READ_STATE: (i16, i16) = (84, 0);
/// No leader asks: the answer is the same, and nothing is written.
const NO_EPOCH: i32 = -1;
/// What the coordinator answers about a partition that no member was given yet.
const INVALID_REQUEST: i16 = 42;
/// Delivery states of records that are not handed out again.
const ACKNOWLEDGED: i8 = 2;
const ARCHIVED: i8 = 4;

type TopicId = [u8; 16];

impl KafkaObserver {
    /// Makes the settings of a destination's group, which count from its first member on.
    pub(super) async fn set_up_group(
        &self,
        group: &str,
        destination: &Destination,
    ) -> Result<(), BrokerError> {
        let shared = destination.subscription == SubscriptionType::ShareGroup;
        let mut settings: BTreeMap<&str, &str> = DEFAULTS.into_iter().filter(|_| shared).collect();
        settings.extend(destination.group.iter().map(|(name, value)| (&**name, &**value)));
        if settings.is_empty() {
            return Ok(());
        }
        let mut wanted = AlterConfig::new(ResourceSpecifier::Group(group));
        for (name, value) in &settings {
            wanted = wanted.set(name, value);
        }
        let what = "set up a group";
        let results = self.clients.admin()?.alter_configs([&wanted], &options()).await;
        for result in results.map_err(|e| trouble(what, &e))? {
            result.map_err(|(_, code)| trouble(what, &format!("{settings:?}: {code}")))?;
        }
        Ok(())
    }

    /// Which records of a topic a share group is done with.
    pub(super) async fn done(
        &self,
        topic: &str,
        group: &str,
        partitions: i32,
    ) -> Result<Vec<Done>, BrokerError> {
        let id = self.ask(metadata(topic), topic_id).await?;
        self.ask(state(group, id, partitions), states).await
    }

    /// Waits until the states of a share group can be kept. The first question for a coordinator
    /// makes the topic that they are in, and until it is there no member is given a record.
    pub(super) async fn coordinated(&self, topic: &str, group: &str) -> Result<(), BrokerError> {
        let id = self.ask(metadata(topic), topic_id).await?;
        let what = format!("{group} to have a coordinator");
        wait::until(&what, Instant::now() + REQUEST_LIMIT, LOOK_EVERY, || async {
            let found = self.ask(find_coordinator(group, id), coordinator).await;
            match found.and(self.ask(state(group, id, 1), states).await) {
                Ok(_) => Seen::Done(()),
                Err(error) => Seen::NotYet(error.to_string()),
            }
        })
        .await
        .map_err(|e| trouble("set up a share group", &e))
    }

    async fn ask<T>(
        &self,
        request: Request,
        read: impl Fn(&[u8]) -> Option<Result<T, String>>,
    ) -> Result<T, BrokerError> {
        let what = "describe a share group";
        let answer = wire::ask(&self.bootstrap, &request.bytes(), REQUEST_LIMIT).await;
        let answer = answer.map_err(|e| trouble(what, &e))?;
        let read = read(&answer).ok_or_else(|| trouble(what, "malformed response"))?;
        read.map_err(|e| trouble(what, &e))
    }
}

/// Records between the watermarks that a share group is not done with.
pub(super) fn backlog(marks: &BTreeMap<i32, (i64, i64)>, done: &[Done]) -> u64 {
    let left = marks.iter().map(|(partition, (low, high))| {
        let Some(done) = done.iter().find(|done| done.partition == *partition) else {
            return high - low;
        };
        let from = done.below.max(*low);
        let later =
            done.ranges.iter().map(|(first, last)| (last + 1).min(*high) - first.max(&from));
        high - from - later.map(|records| records.max(0)).sum::<i64>()
    });
    left.map(|records| u64::try_from(records).unwrap_or(0)).sum()
}

fn metadata(topic: &str) -> Request {
    let (api, version) = METADATA;
    let mut request = Request::new(api, version);
    request.list(1).raw(&TopicId::default()).text(topic).no_tags();
    // Neither create the topic nor say who may do what with it.
    request.raw(&[0, 0]).no_tags();
    request
}

/// The id of the one topic in a metadata answer, or what is wrong with it.
fn topic_id(answer: &[u8]) -> Option<Result<TopicId, String>> {
    let mut answer = Answer::new(answer)?;
    let _throttle: [u8; 4] = answer.raw()?;
    for _ in 0..answer.list()? {
        let _node: [u8; 4] = answer.raw()?;
        answer.text()?;
        let _port: [u8; 4] = answer.raw()?;
        answer.text()?;
        answer.tags()?;
    }
    let _cluster = answer.text()?;
    let _controller: [u8; 4] = answer.raw()?;
    if answer.list()? != 1 {
        return None;
    }
    let error = i16::from_be_bytes(answer.raw()?);
    let name = answer.text()?;
    let id = answer.raw()?;
    Some(if error == 0 { Ok(id) } else { Err(format!("{name}: error {error}")) })
}

fn find_coordinator(group: &str, topic: TopicId) -> Request {
    let (api, version) = FIND_COORDINATOR;
    let mut request = Request::new(api, version);
    let key = format!("{group}:{}:0", URL_SAFE_NO_PAD.encode(topic));
    request.raw(&[SHARE]).list(1).text(&key).no_tags();
    request
}

/// Nothing, or why there is no coordinator yet.
fn coordinator(answer: &[u8]) -> Option<Result<(), String>> {
    let mut answer = Answer::new(answer)?;
    let _throttle: [u8; 4] = answer.raw()?;
    answer.list()?;
    let _key = answer.text()?;
    let _node: [u8; 4] = answer.raw()?;
    let _host = answer.text()?;
    let _port: [u8; 4] = answer.raw()?;
    let error = i16::from_be_bytes(answer.raw()?);
    Some(if error == 0 { Ok(()) } else { Err(format!("no coordinator: error {error}")) })
}

fn state(group: &str, topic: TopicId, partitions: i32) -> Request {
    let (api, version) = READ_STATE;
    let mut request = Request::new(api, version);
    request.text(group).list(1).raw(&topic).list(usize::try_from(partitions).unwrap_or(0));
    for partition in 0..partitions {
        request.raw(&partition.to_be_bytes()).raw(&NO_EPOCH.to_be_bytes()).no_tags();
    }
    request.no_tags().no_tags();
    request
}

/// What each partition is done with, or the first error that is none of a group's beginning.
fn states(answer: &[u8]) -> Option<Result<Vec<Done>, String>> {
    let mut answer = Answer::new(answer)?;
    let mut all = Vec::new();
    for _ in 0..answer.list()? {
        let _topic: TopicId = answer.raw()?;
        for _ in 0..answer.list()? {
            let partition = i32::from_be_bytes(answer.raw()?);
            let error = i16::from_be_bytes(answer.raw()?);
            let words = answer.text()?;
            let _epoch: [u8; 4] = answer.raw()?;
            let below = i64::from_be_bytes(answer.raw()?);
            let mut ranges = Vec::new();
            for _ in 0..answer.list()? {
                let range = (i64::from_be_bytes(answer.raw()?), i64::from_be_bytes(answer.raw()?));
                let state = i8::from_be_bytes(answer.raw()?);
                let _deliveries: [u8; 2] = answer.raw()?;
                answer.tags()?;
                if matches!(state, ACKNOWLEDGED | ARCHIVED) {
                    ranges.push(range);
                }
            }
            answer.tags()?;
            match error {
                0 => all.push(Done { partition, below, ranges }),
                INVALID_REQUEST => {}
                _ => return Some(Err(format!("partition {partition}: error {error}, {words}"))),
            }
        }
        answer.tags()?;
    }
    Some(Ok(all))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// An answer about one partition: begins at 3, 5 and 6 have the given state.
    fn answer(error: i16, state: i8) -> Vec<u8> {
        let mut bytes = vec![0, 0, 0, 7, 0, 2];
        bytes.extend([9; 16]);
        bytes.extend([2, 0, 0, 0, 1]);
        bytes.extend(error.to_be_bytes());
        bytes.extend([0, 0, 0, 0, 0]);
        bytes.extend(3_i64.to_be_bytes());
        bytes.push(2);
        bytes.extend([5_i64.to_be_bytes(), 6_i64.to_be_bytes()].concat());
        bytes.extend([state.to_be_bytes()[0], 0, 2, 0, 0, 0, 0]);
        bytes
    }

    #[test]
    fn acknowledged_and_archived_records_are_done_with() {
        let done = |ranges| vec![Done { partition: 1, below: 3, ranges }];
        for state in [ACKNOWLEDGED, ARCHIVED] {
            assert_eq!(states(&answer(0, state)).unwrap().unwrap(), done(vec![(5, 6)]));
        }
        assert_eq!(states(&answer(0, 0)).unwrap().unwrap(), done(vec![]), "given back");
    }

    #[test]
    fn a_group_without_members_has_no_state_and_other_errors_are_told() {
        assert_eq!(states(&answer(INVALID_REQUEST, 0)).unwrap().unwrap(), []);
        assert!(states(&answer(16, 0)).unwrap().unwrap_err().contains("error 16"));
        let whole = answer(0, 2);
        assert!((0..whole.len() - 2).all(|end| states(&whole[..end]).is_none()));
    }

    #[test]
    fn the_backlog_has_holes() {
        let marks = BTreeMap::from([(0, (2, 10)), (1, (0, 5))]);
        let done = |below, ranges| vec![Done { partition: 0, below, ranges }];
        assert_eq!(backlog(&marks, &[]), 8 + 5);
        assert_eq!(backlog(&marks, &done(4, vec![(5, 6), (9, 9)])), 3 + 5);
        assert_eq!(backlog(&marks, &done(-1, vec![(0, 3)])), 6 + 5, "what is gone is not left");
        assert_eq!(backlog(&marks, &done(10, vec![])), 5);
    }
}
