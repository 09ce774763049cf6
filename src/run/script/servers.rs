//! A script's access to its broker or cluster: its topics, its server steps and the runner's
//! probes. Every method takes `&self`, so a step can run while the script goes on.

pub(crate) mod cohort;
pub(crate) mod injector;
mod topics;

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::Mutex;

use self::cohort::Member;
use self::injector::cluster_error;
use self::topics::StableLog;
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::script::{Action, Script, Step};
use crate::evidence::Recorder;
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::{BrokerKind, Cause, TopicRole};
use crate::plan::server_steps::ServerWideStep;
use crate::plan::{LeaseKind, Unit};
use crate::run::unit::reads;
use crate::servers::brokers::kafka::leadership::{LeaderEpochs, Leadership, Topics};
use crate::servers::brokers::{Broker, UnitNames};
use crate::servers::pool::{ClassifiedError, Server};

/// Runs a server step when it is polled. Its output says why the step is not confirmed.
type Injection<'a> = BoxFuture<'a, Option<String>>;

pub(crate) struct ScriptServers<'a> {
    unit: &'a Unit,
    script: &'a Script,
    server: &'a Server,
    broker: &'a dyn Broker,
    names: UnitNames,
    recorder: &'a Recorder,
    /// Set if the script has server-wide steps.
    member: Option<Member>,
    /// How many of those steps it has begun.
    begun_steps: AtomicUsize,
    /// Set on a cluster, once the topics exist.
    initial_epochs: OnceLock<LeaderEpochs>,
    /// By topic.
    stable_logs: Mutex<BTreeMap<String, StableLog>>,
}

impl<'a> ScriptServers<'a> {
    pub(crate) fn new(
        unit: &'a Unit,
        script: &'a Script,
        server: &'a Server,
        names: UnitNames,
        recorder: &'a Recorder,
        member: Option<Member>,
    ) -> Result<Self, EnvError> {
        if let Some(member) = &member {
            member.record_in(recorder);
        }
        Ok(Self {
            unit,
            script,
            server,
            broker: server.broker()?.as_ref(),
            names,
            recorder,
            member,
            begun_steps: AtomicUsize::new(0),
            initial_epochs: OnceLock::new(),
            stable_logs: Mutex::default(),
        })
    }

    /// `None` for a lone broker.
    fn cluster(&self) -> Option<Leadership> {
        self.server.first_node().leadership().filter(|_| self.server.nodes.len() > 1)
    }

    /// Must be called for each server step, in the script's order. `None` if the step has nothing
    /// to act on.
    pub(super) fn inject(&self, step: &Step) -> Option<Injection<'_>> {
        if let Some(step) = ServerWideStep::of(step) {
            return self.join_step(step);
        }
        let numbers = self.script.topics_of(step);
        let sources = numbers.iter().map(|number| (*number, TopicRole::Source)).collect();
        let (action, topics) = match step.action {
            Action::MoveLeader => return self.move_leaders(&numbers),
            Action::AddPartition if self.is_partitioned() => (AdminAction::AddPartition, sources),
            Action::Unload => (AdminAction::UnloadAndTrim, sources),
            Action::TerminateDeadLetterTopics => {
                let mut topics = vec![(1, TopicRole::DeadLetter)];
                topics.extend(self.script.uses(Action::Retry).then_some((1, TopicRole::Retry)));
                (AdminAction::TerminateTopic, topics)
            }
            _ => return None,
        };
        (!self.needs_start()).then(|| self.administer(action, topics).boxed())
    }

    fn join_step(&self, step: ServerWideStep) -> Option<Injection<'_>> {
        let member = self.member.as_ref()?;
        let index = self.begun_steps.load(Ordering::Relaxed);
        // The cohort's list leaves out the steps that have nothing to act on.
        if member.cohort.steps.get(index) != Some(&step) {
            return None;
        }
        self.begun_steps.store(index + 1, Ordering::Relaxed);
        Some(async move { member.reach(index).await.err().map(|error| error.to_string()) }.boxed())
    }

    fn move_leaders(&self, numbers: &[u32]) -> Option<Injection<'_>> {
        let cluster = self.cluster()?;
        let names: Vec<String> = numbers.iter().map(|number| self.topic(*number).source).collect();
        Some(Box::pin(async move {
            cluster.rotate(Topics::Named(&names)).await.err().map(|error| error.to_string())
        }))
    }

    async fn administer(
        &self,
        action: AdminAction,
        topics: Vec<(u32, TopicRole)>,
    ) -> Option<String> {
        for (number, role) in topics {
            match self.broker.administer(&self.topic(number), role, action).await {
                Ok(outcome) if outcome.holds => {}
                Ok(outcome) => return Some(outcome.text),
                Err(error) => return Some(error.to_string()),
            }
        }
        None
    }

    fn is_partitioned(&self) -> bool {
        match self.unit.broker {
            BrokerKind::Kafka => true,
            BrokerKind::Pulsar => self.unit.topology.partitions > 1,
        }
    }

    /// Whether the script has stopped its only broker, and has not begun to start it.
    pub(super) fn needs_start(&self) -> bool {
        let Some(member) = &self.member else { return false };
        let begun = &member.cohort.steps[..self.begun_steps.load(Ordering::Relaxed)];
        self.server.nodes.len() == 1 && matches!(begun.last(), Some(ServerWideStep::Stop(_)))
    }

    /// Whether a client can expect responses. During a server-wide step, a response from one broker
    /// does not show that.
    pub(super) async fn responds(&self) -> bool {
        let is_changing = self.member.as_ref().is_some_and(|member| member.cohort.is_injecting());
        !is_changing && !self.is_down() && self.broker.ask().await.is_ok()
    }

    fn stopped_node(&self) -> Option<usize> {
        self.member.as_ref()?.cohort.stopped_node()
    }

    /// Whether the node is stopped through which the runner reaches the server.
    fn is_down(&self) -> bool {
        self.stopped_node() == Some(0)
    }

    /// Applies the unit's deadline. The time in server-wide steps does not count, because it
    /// depends on other scripts.
    pub(super) async fn within_deadline<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, ClassifiedError> {
        let limit = Duration::from_secs(self.unit.limits.deadline_s.into());
        let expiry = async {
            match &self.member {
                Some(member) => member.use_up(limit).await,
                None => wait::sleep_until(Instant::now() + limit).await,
            }
        };
        tokio::select! {
            output = work => Ok(output),
            () = expiry => {
                let problem = format!("it did not end in {} s", limit.as_secs());
                let error = EnvError::new("script", problem);
                Err(ClassifiedError { cause: Cause::Deadline, error })
            }
        }
    }

    /// Records the state of the server and removes the topics. Fails if the server may have had a
    /// fault that the history lacks.
    pub(super) async fn release(&self) -> Result<(), ClassifiedError> {
        let mut problems: Vec<ClassifiedError> = Vec::new();
        let as_planned = match &self.member {
            Some(member) => member.settle().await,
            None => self.check_no_election().await,
        };
        problems.extend(as_planned.err().map(ClassifiedError::from));
        for (index, node) in self.server.nodes.iter().enumerate() {
            if self.stopped_node() != Some(index) {
                reads::inspect_node(self.recorder, node, |problem| problems.push(problem)).await;
            }
        }
        if self.unit.lease != LeaseKind::Own
            && !self.is_down()
            && let Err(error) = self.remove_topics().await
        {
            tracing::warn!(%error, unit = self.unit.id, "topic cleanup failed");
        }
        problems.into_iter().next().map_or(Ok(()), Err)
    }

    /// On a busy machine, a broker can miss its heartbeats and lose its partitions.
    async fn check_no_election(&self) -> Result<(), EnvError> {
        let initial = self.initial_epochs.get().filter(|_| !self.script.uses(Action::MoveLeader));
        let Some((cluster, initial)) = self.cluster().zip(initial) else { return Ok(()) };
        let names = self.topic_names();
        let epochs = cluster.epochs(Topics::Named(&names)).await.map_err(cluster_error)?;
        if initial.iter().all(|(partition, epoch)| epochs.get(partition) == Some(epoch)) {
            return Ok(());
        }
        let problem = "a leader election took place that no step caused; lower --jobs";
        Err(EnvError::new("cluster", problem))
    }
}
