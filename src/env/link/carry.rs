//! Carries the bytes of one connection that a unit has a say in, or that is recorded.
//! Two sockets come in; what one side says goes to the other, as the unit's lane lets it.
//! It must never hold more than one frame a direction, so that a slow reader slows the writer down.

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{Error, ErrorKind, Result};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::Mutex as AsyncMutex;

use super::action::Strike;
use super::lane::{Condition, Line, Pace};
use super::tape::Tape;
use crate::wait;
use crate::wire::{Conversation, Frame, Way};

/// What is read at once.
pub(super) const CHUNK: usize = 64 * 1024;

/// A connection while it lasts.
pub(super) struct Connection {
    line: Option<Line>,
    tape: Option<Tape>,
    /// Only where somebody wants to see frames.
    pub conversation: Option<Mutex<Conversation>>,
    /// Taken while a frame is held: whatever ends the connection waits for it.
    pub holding: AsyncMutex<()>,
    /// Whether it was counted among those that a slow link has met.
    is_slowed: AtomicBool,
    /// Receipts that wait for their error response, by correlation id.
    pub failing: AsyncMutex<BTreeMap<Option<u64>, (Strike, Frame, u32)>>,
}

/// Where bytes go on. An answer in the place of the server comes from the other direction.
pub(super) struct Ends<'a> {
    to_server: AsyncMutex<WriteHalf<'a>>,
    to_worker: AsyncMutex<WriteHalf<'a>>,
}

impl<'a> Ends<'a> {
    fn of(&self, way: Way) -> &AsyncMutex<WriteHalf<'a>> {
        match way {
            Way::ToServer => &self.to_server,
            Way::ToWorker => &self.to_worker,
        }
    }
}

/// What has become of bytes that were read.
#[derive(Default)]
struct Taken {
    /// They may go on, and have not yet.
    late: Vec<u8>,
    /// Whole frames that may be struck.
    frames: Vec<Frame>,
    /// Whether a frame goes on whose end has not come.
    is_midway: bool,
}

/// Carries both directions until both have ended, or the lane or a strike ends them.
///
/// # Errors
/// When a side is gone, or was reset on purpose.
pub(super) async fn both(
    mut worker: TcpStream,
    mut server: TcpStream,
    line: Option<Line>,
    tape: Option<Tape>,
) -> Result<()> {
    let followed = line.as_ref().filter(|line| line.is_followed());
    let conversation =
        followed.map(|line| Mutex::new(Conversation::with(line.server(), line.wanted())));
    let (holding, is_slowed) = (AsyncMutex::default(), AtomicBool::new(false));
    let failing = AsyncMutex::default();
    let connection = Connection { line, tape, conversation, holding, is_slowed, failing };
    let ended = {
        let (from_worker, to_worker) = worker.split();
        let (from_server, to_server) = server.split();
        let ends =
            Ends { to_server: AsyncMutex::new(to_server), to_worker: AsyncMutex::new(to_worker) };
        let carried = async {
            tokio::try_join!(
                connection.carry(Way::ToServer, from_worker, &ends),
                connection.carry(Way::ToWorker, from_server, &ends),
            )
        };
        tokio::select! {
            carried = carried => match carried {
                Ok(_) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => Condition::Refused,
                Err(error) => return Err(error),
            },
            condition = connection.broken() => condition,
        }
    };
    match ended {
        Condition::Parted => close(&mut server).await,
        _ => drop(server.set_zero_linger()),
    }
    drop(server);
    if let (Condition::HalfOpen | Condition::Parted, Some(line)) = (ended, &connection.line) {
        line.whole().await;
    }
    let _ = worker.set_zero_linger();
    Err(Error::new(ErrorKind::ConnectionAborted, "connection reset by fault injection"))
}

/// Ends a connection so that the server reads all that was sent: a reset could take it back.
async fn close(server: &mut TcpStream) {
    if server.shutdown().await.is_ok() {
        // What it still has to say is for nobody.
        let _ = copy(server, &mut sink()).await;
    }
}

impl Connection {
    /// Comes back when the lane ends the connection; never, where no unit has a say in it.
    async fn broken(&self) -> Condition {
        let Some(line) = &self.line else { return pending().await };
        let condition = line.broken().await;
        line.note_met();
        condition
    }

    async fn carry(&self, way: Way, from: ReadHalf<'_>, ends: &Ends<'_>) -> Result<()> {
        let carried = self.carry_on(way, from, ends).await;
        if carried.is_err() {
            // A worker that is gone ends its connection, and a frame of it may still be to arrive.
            let _ = self.holding.lock().await;
        }
        carried
    }

    async fn carry_on(&self, way: Way, mut from: ReadHalf<'_>, ends: &Ends<'_>) -> Result<()> {
        let mut chunk = vec![0; CHUNK];
        // Kept while a frame is midway: an answer from the other direction may not come in between.
        let mut kept = None;
        loop {
            let size = from.read(&mut chunk).await?;
            let bytes = &chunk[..size];
            if let Some(tape) = &self.tape {
                tape.record(way, bytes);
            }
            match &self.conversation {
                Some(conversation) if size > 0 => {
                    let mut to = match kept.take() {
                        Some(to) => to,
                        None => ends.of(way).lock().await,
                    };
                    let Taken { late, frames, is_midway } =
                        self.take(conversation, way, bytes, &to);
                    self.write_to(&mut to, way, &late).await?;
                    kept = is_midway.then_some(to);
                    self.pass(way, frames, ends).await?;
                }
                Some(conversation) => {
                    kept = None;
                    let rest = rest(conversation, way);
                    self.write(way, &rest, ends).await?;
                }
                None => self.write(way, bytes, ends).await?,
            }
            if size == 0 {
                self.open(way).await;
                return ends.of(way).lock().await.shutdown().await;
            }
        }
    }

    /// Reads bytes after the kernel has those that nobody wants: they do not wait for that. Nothing
    /// is awaited here, and what the lane knows is locked, so that no answer is read before.
    fn take(
        &self,
        conversation: &Mutex<Conversation>,
        way: Way,
        bytes: &[u8],
        to: &WriteHalf<'_>,
    ) -> Taken {
        let Some(line) = &self.line else { return Taken::default() };
        let mut conversation = conversation.lock().unwrap_or_else(PoisonError::into_inner);
        let was_followed = conversation.lost().is_none();
        let (late, frames) = line.with_known(|known| {
            let free = conversation.hear(way, bytes);
            // What cannot be written now can be later, and so can an error be told.
            let is_now = !free.is_empty() && line.is_whole();
            let gone = if is_now { to.try_write(free).unwrap_or(0) } else { 0 };
            line.note_passed(way, gone);
            (free[gone..].to_vec(), conversation.frames(way, known))
        });
        line.saw(way, conversation.glimpses());
        line.asked_for(conversation.resources());
        if was_followed && let Some(error) = conversation.lost() {
            tracing::warn!(%error, "stopped decoding a proxied connection");
        }
        Taken { late, frames, is_midway: conversation.is_midway(way) }
    }

    /// Frames go on together, up to one that is struck.
    async fn pass(&self, way: Way, frames: Vec<Frame>, ends: &Ends<'_>) -> Result<()> {
        let Some(line) = &self.line else { return Ok(()) };
        let mut together = Vec::new();
        for frame in frames {
            let failed = match way {
                Way::ToWorker => self.failing.lock().await.remove(&frame.id),
                Way::ToServer => None,
            };
            if let Some((strike, request, passed)) = failed {
                together.extend_from_slice(&frame.bytes);
                self.write(way, &std::mem::take(&mut together), ends).await?;
                line.struck(strike, &request, passed);
                continue;
            }
            let Some(strike) = line.strike(&frame) else {
                together.extend_from_slice(&frame.bytes);
                continue;
            };
            self.write(way, &std::mem::take(&mut together), ends).await?;
            let Some(passed) = self.strike(way, line, &strike, &frame, ends).await? else {
                continue;
            };
            let does = strike.does;
            line.struck(strike, &frame, passed);
            does.end_connection().await?;
        }
        self.write(way, &together, ends).await
    }

    pub(super) async fn write(&self, way: Way, bytes: &[u8], ends: &Ends<'_>) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.write_to(&mut *ends.of(way).lock().await, way, bytes).await
    }

    async fn write_to(&self, to: &mut WriteHalf<'_>, way: Way, bytes: &[u8]) -> Result<()> {
        let Some(line) = &self.line else { return to.write_all(bytes).await };
        let mut rest = bytes;
        while !rest.is_empty() {
            line.open(way).await;
            let pace = line.pace();
            let most = pace.map_or(usize::MAX, |pace| pace.piece.max(1) as usize);
            let (piece, behind) = rest.split_at(rest.len().min(most));
            to.write_all(piece).await?;
            line.note_passed(way, piece.len());
            if let Some(pace) = pace {
                self.slow_down(line, pace, piece.len()).await;
            }
            rest = behind;
        }
        Ok(())
    }

    /// Lets the time pass that a piece takes on a slow link.
    async fn slow_down(&self, line: &Line, pace: Pace, bytes: usize) {
        if !self.is_slowed.swap(true, Ordering::Relaxed) {
            line.note_met();
        }
        line.note_slowed(bytes);
        let took = Duration::from_secs_f64(bytes as f64 / f64::from(pace.bytes.max(1)));
        wait::late(Instant::now() + took).await;
    }

    /// Comes back when bytes, or their end, may go this way.
    async fn open(&self, way: Way) {
        if let Some(line) = &self.line {
            line.open(way).await;
        }
    }
}

/// The beginning of a frame that never came to its end.
fn rest(conversation: &Mutex<Conversation>, way: Way) -> Vec<u8> {
    conversation.lock().unwrap_or_else(PoisonError::into_inner).rest(way)
}
