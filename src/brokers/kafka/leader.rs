//! Asks one broker for the leader of a topic.

use std::time::Duration;

use super::wire::{Answer, Request, ask};

const METADATA: (i16, i16) = (3, 9);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Leader {
    /// The node id that leads partition 0; negative during an election.
    pub(crate) node: i32,
    /// Whether every replica of every partition is in sync.
    pub(crate) is_replicated: bool,
}

pub(crate) async fn of(address: &str, topic: &str) -> Result<Leader, String> {
    let mut request = Request::new(METADATA.0, METADATA.1);
    request.list(1).text(topic).no_tags().raw(&[0, 0, 0]).no_tags();
    let response = ask(address, &request.bytes(), Duration::from_secs(2)).await?;
    let leader = Answer::new(&response).and_then(|mut own| read(&mut own));
    leader.ok_or_else(|| format!("no metadata for {topic}"))
}

fn read(response: &mut Answer<'_>) -> Option<Leader> {
    let _throttle = response.raw::<4>()?;
    for _ in 0..response.list()? {
        let _broker = (response.raw::<4>()?, response.text()?, response.raw::<4>()?);
        let _rack = response.text()?;
        response.tags()?;
    }
    let _cluster = (response.text()?, response.raw::<4>()?, response.list()?);
    let _topic = (response.raw::<2>()?, response.text()?, response.raw::<1>()?);
    let (mut node, mut is_replicated) = (None, true);
    for _ in 0..response.list()? {
        let (_error, partition) = (response.raw::<2>()?, i32::from_be_bytes(response.raw()?));
        let (leader, _epoch) = (i32::from_be_bytes(response.raw()?), response.raw::<4>()?);
        let (replicas, in_sync, _offline) = (ids(response)?, ids(response)?, ids(response)?);
        response.tags()?;
        node = node.or((partition == 0).then_some(leader));
        is_replicated &= replicas == in_sync;
    }
    Some(Leader { node: node?, is_replicated })
}

/// Skips a list of node ids and returns its length.
fn ids(response: &mut Answer<'_>) -> Option<usize> {
    (0..response.list()?).map(|_| response.raw::<4>().map(|_| 1_usize)).sum()
}
