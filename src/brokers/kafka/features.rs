//! Feature levels: what a cluster has switched on for good, and how it is raised to what is new.
//! A running broker comes in; the level of its metadata before and after comes out.
//! It must never lower a level: a cluster that has been raised has no way back.

use std::time::Instant;

use super::client::REQUEST_LIMIT;
use super::wire::{self, Answer, Request};
use super::{KafkaObserver, LOOK_EVERY, trouble};
use crate::brokers::{Answer as Said, BrokerError};
use crate::wait::{self, Seen};

/// The one feature that decides which versions can read what the cluster keeps about itself.
const METADATA: &str = "metadata.version";
/// Version 3 is the first with feature levels, and the highest that Kafka 3.7 and 3.8 accept.
const API_VERSIONS: (i16, i16) = (18, 3);
const UPDATE_FEATURES: (i16, i16) = (57, 1);
const UPGRADE: u8 = 1;
/// Tags of an `ApiVersions` answer.
const SUPPORTED: usize = 0;
const FINALIZED: usize = 2;

/// Levels of the metadata: the highest that this version knows, and the one that is switched on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Levels {
    highest: i16,
    now: i16,
}

impl KafkaObserver {
    /// Switches on the highest level of the metadata that this version has.
    pub(super) async fn raise(&self) -> Result<Said, BrokerError> {
        let what = "raise the feature level";
        let before = self.levels().await?;
        let answer = wire::ask(&self.bootstrap, &update(before.highest), REQUEST_LIMIT).await;
        let answer = answer.map_err(|e| trouble(what, &e))?;
        let refused = refusal(&answer).ok_or_else(|| trouble(what, "malformed response"))?;
        if let Some(why) = refused {
            return Ok(Said { text: why, holds: false });
        }
        let raised = wait::until(what, Instant::now() + REQUEST_LIMIT, LOOK_EVERY, || async {
            match self.levels().await {
                Ok(levels) if levels.now == before.highest => Seen::Done(()),
                Ok(levels) => Seen::NotYet(format!("{levels:?}")),
                Err(error) => Seen::NotYet(error.to_string()),
            }
        });
        raised.await.map_err(|e| trouble(what, &e))?;
        let Levels { highest, now } = before;
        Ok(Said {
            text: format!("{METADATA} was {now} and is now {highest}"),
            holds: now < highest,
        })
    }

    async fn levels(&self) -> Result<Levels, BrokerError> {
        let what = "read the feature level";
        let answer = wire::ask(&self.bootstrap, &api_versions(), REQUEST_LIMIT).await;
        let answer = answer.map_err(|e| trouble(what, &e))?;
        levels(&answer).ok_or_else(|| trouble(what, "the response has no metadata.version level"))
    }
}

fn api_versions() -> Vec<u8> {
    let (api, version) = API_VERSIONS;
    let mut request = Request::new(api, version);
    request.text("ackproof").text("1").no_tags();
    request.bytes()
}

fn update(level: i16) -> Vec<u8> {
    let (api, version) = UPDATE_FEATURES;
    let mut request = Request::new(api, version);
    let limit_ms = i32::try_from(REQUEST_LIMIT.as_millis()).unwrap_or(i32::MAX);
    request.raw(&limit_ms.to_be_bytes()).list(1);
    request.text(METADATA).raw(&level.to_be_bytes()).raw(&[UPGRADE]).no_tags();
    // It is meant, not only to be validated.
    request.raw(&[0]).no_tags();
    request.bytes()
}

/// Why the level is not raised, if it is not.
fn refusal(answer: &[u8]) -> Option<Option<String>> {
    let mut answer = Answer::new(answer)?;
    let _throttle: [u8; 4] = answer.raw()?;
    let mut error = i16::from_be_bytes(answer.raw()?);
    let mut words = answer.text()?;
    // The request can succeed as a whole while its only update is rejected.
    if error == 0 && answer.list()? > 0 {
        let _feature = answer.text()?;
        error = i16::from_be_bytes(answer.raw()?);
        words = answer.text()?;
    }
    Some((error != 0).then(|| format!("error {error}: {words}")))
}

fn levels(answer: &[u8]) -> Option<Levels> {
    // This answer alone has no tags in its header: who asks may not know the version yet.
    let mut answer = Answer::without_tags(answer)?;
    let _error: [u8; 2] = answer.raw()?;
    for _ in 0..answer.list()? {
        let _api: [u8; 6] = answer.raw()?;
        answer.tags()?;
    }
    let _throttle: [u8; 4] = answer.raw()?;
    let tagged = answer.tagged()?;
    let level = |tag: usize| {
        let (_, field) = tagged.iter().find(|(own, _)| *own == tag)?;
        let mut field = Answer::part(field);
        for _ in 0..field.list()? {
            let name = field.text()?;
            let pair = (i16::from_be_bytes(field.raw()?), i16::from_be_bytes(field.raw()?));
            field.tags()?;
            if name == METADATA {
                return Some(pair);
            }
        }
        None
    };
    let ((_, highest), (now, _)) = (level(SUPPORTED)?, level(FINALIZED)?);
    Some(Levels { highest, now })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// An answer with one API and the level of one feature, supported and switched on.
    fn answer(name: &str, supported: [u8; 4], finalized: [u8; 4]) -> Vec<u8> {
        let feature = |levels: [u8; 4]| {
            let length = u8::try_from(name.len()).unwrap() + 1;
            [&[2, length], name.as_bytes(), &levels, &[0]].concat()
        };
        let (supported, finalized) = (feature(supported), feature(finalized));
        let size = u8::try_from(supported.len()).unwrap();
        let head = [0, 0, 0, 7, 0, 0, 2, 0, 18, 0, 0, 0, 4, 0, 0, 0, 0, 0];
        [&head[..], &[2, 0, size], &supported, &[2, size], &finalized].concat()
    }

    #[test]
    fn the_level_is_read_from_the_tags() {
        let bytes = answer(METADATA, [0, 7, 0, 29], [0, 27, 0, 27]);
        assert_eq!(levels(&bytes), Some(Levels { highest: 29, now: 27 }));
        assert_eq!(levels(&answer("group.version", [0, 0, 0, 1], [0, 1, 0, 1])), None);
        assert!((0..bytes.len()).all(|end| levels(&bytes[..end]).is_none()));
    }

    #[test]
    fn levels_are_requested_in_a_version_that_kafka_3_7_accepts() {
        assert_eq!(api_versions()[4..8], [0, 18, 0, 3]);
    }

    #[test]
    fn a_per_feature_error_is_a_refusal() {
        let head = [0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 2, 17];
        let answer =
            |error: u8| [&head[..], METADATA.as_bytes(), &[0, error, 3], b"no", &[0, 0]].concat();
        assert_eq!(refusal(&answer(0)), Some(None));
        assert_eq!(refusal(&answer(95)), Some(Some(String::from("error 95: no"))));
    }

    #[test]
    fn a_refusal_has_its_words() {
        let answer =
            |error: u8| [&[0, 0, 0, 7, 0, 0, 0, 0, 0, 0, error, 3][..], b"no", &[1, 0]].concat();
        assert_eq!(refusal(&answer(0)), Some(None));
        assert_eq!(refusal(&answer(95)), Some(Some(String::from("error 95: no"))));
    }
}
