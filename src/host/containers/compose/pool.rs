//! Lends sandboxes to the units of a run, and cleans them in the background.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{OnceCell, RwLock};
use tokio::task::JoinHandle;

use super::copies::Copies;
use super::images::Images;
use super::network::InternalNetwork;
use super::owner::Owner;
use super::relays::Relays;
use super::sandbox::{Layout, Sandbox};
use super::stack::Stack;
use crate::host::containers::engine::DockerEngine;
use crate::host::env::EnvError;
use crate::names::BrokerKind;

/// With one more sandbox than running units, a unit need not wait for its predecessor's clean-up.
const SPARE_SANDBOXES: usize = 1;
/// Limits the unused sandboxes of other layouts. Docker's default pools hold about 30 networks.
const MAX_RETURNED: usize = 4;

#[derive(Default)]
pub(crate) struct SandboxPool {
    relay_owner: OnceLock<Owner>,
    relays: OnceCell<Result<Arc<Relays>, EnvError>>,
    state: Mutex<State>,
    is_closing: AtomicBool,
    /// Each clean-up holds a read lock, so that [`Self::shut_down`] can wait for them.
    clean_ups: RwLock<()>,
}

#[derive(Default)]
struct State {
    /// Includes those whose set-up failed or was interrupted.
    networks: Vec<InternalNetwork>,
    copies: BTreeMap<Layout, Arc<Copies>>,
    /// The oldest comes first.
    returned: Vec<Returned>,
}

struct Returned {
    layout: Layout,
    /// Yields `None` if the sandbox was removed instead.
    clean_up: JoinHandle<Option<Arc<Sandbox>>>,
}

impl SandboxPool {
    pub(crate) async fn take(
        &self,
        engine: &DockerEngine,
        run_labels: &BTreeMap<String, String>,
        stack: &Stack,
        images: &Images,
        broker: BrokerKind,
    ) -> Result<Arc<Sandbox>, EnvError> {
        let layout = Layout::of(stack, broker);
        while let Some(returned) = self.next_returned(&layout) {
            let Ok(Some(sandbox)) = returned.clean_up.await else { continue };
            if sandbox.layout == layout {
                return Ok(sandbox);
            }
            sandbox.network.clone().remove().await;
        }
        let new_owner = || Owner::new(engine, run_labels);
        let relay_owner = self.relay_owner.get_or_init(new_owner).clone();
        let start_relays = || async { Relays::start(relay_owner).await.map(Arc::new) };
        let relays = self.relays.get_or_init(start_relays).await.clone()?;
        let network = InternalNetwork { anchors: new_owner(), unit: new_owner() };
        self.state.lock().networks.push(network.clone());
        let copies = self.copies_for(&layout, stack, images);
        let created = Sandbox::create(layout, network.clone(), relays, copies).await;
        if created.is_err() {
            network.remove().await;
        }
        created.map(Arc::new)
    }

    pub(crate) fn give_back(self: &Arc<Self>, sandbox: Arc<Sandbox>) {
        let layout = sandbox.layout.clone();
        let clean_up = tokio::spawn(Arc::clone(self).clean(sandbox));
        self.state.lock().returned.push(Returned { layout, clean_up });
    }

    /// Removes every container, volume and network. No unit may be running.
    pub(crate) async fn shut_down(&self) {
        self.is_closing.store(true, Ordering::SeqCst);
        let _no_clean_up = self.clean_ups.write().await;
        let State { networks, .. } = std::mem::take(&mut *self.state.lock());
        join_all(networks.into_iter().map(InternalNetwork::remove)).await;
        if let Some(owner) = self.relay_owner.get() {
            owner.remove_objects().await;
        }
    }

    async fn clean(self: Arc<Self>, sandbox: Arc<Sandbox>) -> Option<Arc<Sandbox>> {
        let _in_progress = self.clean_ups.read().await;
        let is_clean = sandbox.clean().await;
        if self.is_closing.load(Ordering::SeqCst) {
            return None;
        }
        if !is_clean {
            sandbox.network.clone().remove().await;
            return None;
        }
        sandbox.start_early().await;
        Some(sandbox)
    }

    /// A sandbox to reuse, or else one of another layout that must make room for a new one.
    fn next_returned(&self, layout: &Layout) -> Option<Returned> {
        let mut state = self.state.lock();
        let returned = &mut state.returned;
        let fitting: Vec<usize> =
            (0..returned.len()).filter(|index| returned[*index].layout == *layout).collect();
        let index = match fitting.iter().find(|index| returned[**index].clean_up.is_finished()) {
            Some(clean) => *clean,
            None if fitting.len() > SPARE_SANDBOXES => fitting[0],
            None if returned.len() > MAX_RETURNED => 0,
            None => return None,
        };
        Some(returned.remove(index))
    }

    fn copies_for(&self, layout: &Layout, stack: &Stack, images: &Images) -> Arc<Copies> {
        let mut state = self.state.lock();
        let folder = format!("originals-{}", state.copies.len());
        let entry = state.copies.entry(layout.clone());
        Arc::clone(entry.or_insert_with(|| Arc::new(Copies::of(stack, images, folder))))
    }
}
