//! Moves the topics of a unit's services to other brokers of a cluster, while all of them run.

use std::collections::BTreeSet;

use super::{address_of, writes};
use crate::checks::spec::admin::AdminAction;
use crate::names::TopicRole;
use crate::run::faults::target::Outcome;
use crate::run::unit::context::UnitContext;

/// Returns the old and new broker of each topic, or why one of them did not move.
pub(crate) async fn move_all(context: &UnitContext) -> Outcome {
    let written = writes(context).into_iter().map(|write| write.topic);
    let topics: BTreeSet<String> = written.chain([context.names.source.clone()]).collect();
    let mut moves = Vec::new();
    for topic in topics {
        let names = address_of(context, &topic);
        let request = context.broker.administer(&names, TopicRole::Source, AdminAction::MoveTopic);
        let response = request.await.map_err(|error| format!("cannot move {topic}: {error}"))?;
        if !response.holds {
            return Err(response.text);
        }
        moves.push(response.text);
    }
    Ok(moves.join(", and "))
}
