//! Groups the scripts with server-wide steps into cohorts. A cohort is admitted as a whole, with
//! the server to itself and a job slot for each member, so no member waits for one that cannot run.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::SharedState;
use crate::host::wait;
use crate::plan::{LeaseKind, ServerKey, Unit};
use crate::run::script::servers::cohort::{Cohort, Member};
use crate::run::script::servers::injector::CohortInjector;
use crate::servers::pool::{ClassifiedError, Server, interrupted};

/// Lets units that are submitted together share a cohort. One that comes later only costs time.
const LINGER: Duration = Duration::from_millis(200);

type ServerResult = Result<Arc<Server>, ClassifiedError>;

/// The cohorts that have not been admitted yet.
#[derive(Default)]
pub(super) struct Cohorts(Mutex<Vec<WaitingCohort>>);

struct WaitingCohort {
    key: ServerKey,
    cohort: Arc<Cohort>,
    server: watch::Receiver<Option<ServerResult>>,
}

/// A member of a cohort that may not have been admitted yet.
pub(super) struct Membership {
    pub(super) member: Member,
    server: watch::Receiver<Option<ServerResult>>,
}

/// Admits a cohort and injects its steps. The task of its first member runs this.
pub(super) struct CohortDriver {
    first_unit: Unit,
    cohort: Arc<Cohort>,
    server: watch::Sender<Option<ServerResult>>,
}

impl Cohorts {
    /// A unit with server-wide steps gets a membership, and also a driver if its cohort is new.
    pub(super) fn join(
        &self,
        unit: &Unit,
        index: usize,
        jobs: usize,
    ) -> (Option<Membership>, Option<CohortDriver>) {
        let steps = unit.server_wide_steps();
        if steps.is_empty() {
            return (None, None);
        }
        let join = |waiting: &WaitingCohort| {
            let member = waiting.cohort.join(index, jobs.max(1))?;
            Some(Membership { member, server: waiting.server.clone() })
        };
        let mut cohorts = self.0.lock();
        cohorts.retain(|waiting| waiting.server.borrow().is_none());
        let mut matching = cohorts
            .iter()
            .filter(|waiting| waiting.key == unit.server && waiting.cohort.steps == steps);
        if let Some(membership) = matching.find_map(join) {
            return (Some(membership), None);
        }
        let cohort = Cohort::new(steps);
        let (sender, server) = watch::channel(None);
        cohorts.push(WaitingCohort {
            key: unit.server.clone(),
            cohort: Arc::clone(&cohort),
            server,
        });
        let driver = CohortDriver { first_unit: unit.clone(), cohort, server: sender };
        (cohorts.last().and_then(join), Some(driver))
    }
}

impl Membership {
    /// Waits until the cohort is admitted.
    pub(super) async fn server(&self) -> ServerResult {
        let mut receiver = self.server.clone();
        let outcome = receiver.wait_for(Option::is_some).await.map_err(|_| interrupted())?;
        outcome.as_ref().ok_or_else(interrupted)?.clone()
    }
}

impl CohortDriver {
    pub(super) async fn run(&self, shared: &SharedState) {
        tokio::select! {
            () = self.admit_and_inject(shared) => {}
            () = shared.wait_for_cancellation() => {}
        }
    }

    async fn admit_and_inject(&self, shared: &SharedState) {
        let unit = &self.first_unit;
        let lease = (unit.server.clone(), unit.lease);
        // Locks are taken in the same order as by other units.
        let admission = async {
            wait::sleep_until(Instant::now() + LINGER).await;
            let broker_lock = shared.admission.lock_shared_broker(unit).await;
            let reservation = shared.servers.reserve(unit, None).await;
            let server = shared.servers.acquire(&lease).await;
            let size = u32::try_from(self.cohort.close()).unwrap_or(u32::MAX);
            // The semaphore is never closed.
            let job_slots = shared.slots_for(unit).acquire_many(size).await.ok();
            (broker_lock, reservation, server, job_slots)
        };
        let (_broker_lock, _reservation, server, job_slots) = tokio::select! {
            admitted = admission => admitted,
            () = self.cohort.wait_until_empty() => return,
        };
        let server = match server {
            Ok(server) => server,
            Err(error) => return self.start_members(Err(error)),
        };
        let mut injector = CohortInjector::new(&self.cohort, &server);
        let prepared = injector.prepare().await.map_err(ClassifiedError::from);
        self.start_members(prepared.map(|()| Arc::clone(&server)));
        injector.run().await;
        drop(job_slots);
        if unit.lease == LeaseKind::Own {
            shared.call_workers.drop_clients_of(&server);
            server.shut_down().await;
        } else if !shared.is_ending()
            && let Err(error) = injector.restore().await
        {
            tracing::warn!(%error, "cannot restore a server; its later units will be inconclusive");
        }
    }

    fn start_members(&self, server: ServerResult) {
        self.server.send_replace(Some(server));
    }
}
