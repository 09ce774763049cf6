//! Forwards the bytes of a connection that is subject to faults or is being captured.
//!
//! Each direction writes before it reads again, and keeps at most one incomplete frame, so a slow
//! receiver slows the sender down.

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{Error, ErrorKind, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::io::{AsyncWrite, AsyncWriteExt, copy, sink, split};
use tokio::sync::Mutex as AsyncMutex;

use super::action::FrameInjection;
use super::capture::TrafficCapture;
use super::late_delivery::LateRequest;
use super::login::LoginFilter;
use super::transport::Transport;
use super::unit_connections::{ConnectionControl, NetworkCondition, RateLimit};
use crate::host::wait;
use crate::wire::operation::InterceptedFrame;
use crate::wire::refusal::ClosedProducer;
use crate::wire::{ConnectionParser, Direction, Frame};

pub(super) const BUFFER_BYTES: usize = 64 * 1024;

type ReadHalf<'a> = tokio::io::ReadHalf<&'a mut Box<dyn Transport>>;
type WriteHalf<'a> = tokio::io::WriteHalf<&'a mut Box<dyn Transport>>;
pub(super) type SharedParser = Arc<Mutex<ConnectionParser>>;

/// The state that both directions of a connection share.
pub(super) struct Connection<'a> {
    control: Option<&'a ConnectionControl>,
    capture: Option<&'a TrafficCapture>,
    to_server: AsyncMutex<WriteHalf<'a>>,
    /// Both directions write here, because a fake response is sent when its request is read.
    to_worker: AsyncMutex<WriteHalf<'a>>,
    /// `None` if the unit needs no frames.
    pub parser: Option<SharedParser>,
    /// Locked while a frame is held, so that an I/O error cannot end the connection meanwhile.
    pub hold_lock: AsyncMutex<()>,
    /// Ensures that a throttled connection counts as affected only once.
    was_throttled: AtomicBool,
    /// By the request's correlation id.
    pub pending_receipts: AsyncMutex<BTreeMap<Option<u64>, PendingReceipt>>,
    /// Pulsar producers whose publish is being refused.
    pub closed_producers: Mutex<Vec<(ClosedProducer, PendingReceipt)>>,
    /// Set just before the connection ends for the worker.
    pub late_request: Mutex<Option<LateRequest>>,
}

/// The receipt of an injected error, which is due once the worker has been sent the response.
pub(super) struct PendingReceipt {
    pub injection: FrameInjection,
    pub request: Frame,
    pub copies: u32,
}

impl PendingReceipt {
    pub(crate) fn new(injection: &FrameInjection, request: &Frame, copies: u32) -> Self {
        Self { injection: injection.clone(), request: request.clone(), copies }
    }
}

#[derive(Default)]
struct ParsedChunk {
    /// Bytes that no fault intercepts, but that could not be written at once.
    unwritten: Vec<u8>,
    /// Complete frames that a fault may apply to.
    frames: Vec<InterceptedFrame>,
    /// Whether a frame is being forwarded whose end has not arrived.
    is_mid_frame: bool,
}

/// Forwards both directions until both reach EOF. Fails if a peer is gone or a fault ends the
/// connection.
pub(super) async fn forward_connection(
    mut worker: Box<dyn Transport>,
    mut server: Box<dyn Transport>,
    control: Option<ConnectionControl>,
    parser: Option<SharedParser>,
    capture: Option<TrafficCapture>,
    login: LoginFilter,
) -> Result<()> {
    let (outcome, late_request) = {
        let (from_worker, to_worker) = split(&mut worker);
        let (from_server, to_server) = split(&mut server);
        let connection = Connection {
            control: control.as_ref(),
            capture: capture.as_ref(),
            to_server: AsyncMutex::new(to_server),
            to_worker: AsyncMutex::new(to_worker),
            parser,
            hold_lock: AsyncMutex::default(),
            was_throttled: AtomicBool::new(false),
            pending_receipts: AsyncMutex::default(),
            closed_producers: Mutex::default(),
            late_request: Mutex::default(),
        };
        let forwarding = async {
            tokio::try_join!(
                connection.forward(Direction::ToServer, from_worker, login),
                connection.forward(Direction::ToWorker, from_server, LoginFilter::default()),
            )
        };
        let outcome = tokio::select! {
            outcome = forwarding => match outcome {
                Ok(_) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => {
                    Ok(NetworkCondition::Refused)
                }
                Err(error) => Err(error),
            },
            condition = connection.wait_until_broken() => Ok(condition),
        };
        let late_request = connection.late_request.lock().take();
        (outcome, late_request)
    };
    if let (Some(request), Some(control)) = (late_request, &control) {
        let _ = worker.socket().set_zero_linger();
        drop(worker);
        request.deliver(server, control).await;
        return Ok(());
    }
    let end_condition = outcome?;
    // Dropping a socket with zero linger resets its connection.
    if end_condition == NetworkCondition::Parted {
        close_gracefully(&mut server).await;
    } else {
        let _ = server.socket().set_zero_linger();
    }
    drop(server);
    let worker_notices_late =
        matches!(end_condition, NetworkCondition::HalfOpen | NetworkCondition::Parted);
    if worker_notices_late && let Some(control) = &control {
        control.wait_until_healed().await;
    }
    let _ = worker.socket().set_zero_linger();
    Err(Error::new(ErrorKind::ConnectionAborted, "connection reset by fault injection"))
}

/// Lets the server read everything that was sent, which a reset could discard.
pub(super) async fn close_gracefully(server: &mut Box<dyn Transport>) {
    if server.shutdown().await.is_ok() {
        let _ = copy(server, &mut sink()).await;
    }
}

/// Returns the number of bytes written.
fn write_without_waiting(writer: &mut WriteHalf<'_>, bytes: &[u8]) -> usize {
    match Pin::new(writer).poll_write(&mut Context::from_waker(Waker::noop()), bytes) {
        Poll::Ready(Ok(written)) => written,
        Poll::Ready(Err(_)) | Poll::Pending => 0,
    }
}

impl<'a> Connection<'a> {
    fn writer(&self, direction: Direction) -> &AsyncMutex<WriteHalf<'a>> {
        match direction {
            Direction::ToServer => &self.to_server,
            Direction::ToWorker => &self.to_worker,
        }
    }

    /// Waits for a network fault that ends the connection.
    async fn wait_until_broken(&self) -> NetworkCondition {
        let Some(control) = self.control else { return pending().await };
        let condition = control.wait_until_broken().await;
        control.count_affected();
        condition
    }

    async fn forward(
        &self,
        direction: Direction,
        reader: ReadHalf<'_>,
        login: LoginFilter,
    ) -> Result<()> {
        let outcome = self.forward_until_eof(direction, reader, login).await;
        if outcome.is_err() {
            // A killed worker's connection fails, but its held frame must still reach the server.
            let _ = self.hold_lock.lock().await;
        }
        outcome
    }

    async fn forward_until_eof(
        &self,
        direction: Direction,
        mut reader: ReadHalf<'_>,
        mut login: LoginFilter,
    ) -> Result<()> {
        let mut buffer = vec![0; BUFFER_BYTES];
        // The writer stays locked in the middle of a frame, so that no fake response can split it.
        let mut locked_writer = None;
        loop {
            let size = login.read(&mut reader, &mut buffer).await?;
            let bytes = &buffer[..size];
            if let Some(capture) = self.capture {
                capture.record(direction, bytes);
            }
            match &self.parser {
                Some(parser) if size > 0 => {
                    let mut writer = match locked_writer.take() {
                        Some(writer) => writer,
                        None => self.writer(direction).lock().await,
                    };
                    let chunk = self.write_through_and_parse(parser, direction, bytes, &mut writer);
                    self.send(&mut writer, direction, &chunk.unwritten).await?;
                    // TLS keeps the bytes that a full socket did not take.
                    writer.flush().await?;
                    locked_writer = chunk.is_mid_frame.then_some(writer);
                    self.forward_frames(direction, chunk.frames).await?;
                }
                Some(parser) => {
                    locked_writer = None;
                    let incomplete_frame = parser.lock().take_unforwarded(direction);
                    self.write(direction, &incomplete_frame).await?;
                }
                None => self.write(direction, bytes).await?,
            }
            if size == 0 {
                // A network fault delays the EOF too.
                if let Some(control) = self.control {
                    control.wait_until_open(direction).await;
                }
                return self.writer(direction).lock().await.shutdown().await;
            }
        }
    }

    /// Writes the bytes that no fault intercepts before parsing, so that parsing adds no latency.
    /// This holds the unit's event index and never awaits, so no response is parsed before its
    /// request.
    fn write_through_and_parse(
        &self,
        parser: &Mutex<ConnectionParser>,
        direction: Direction,
        bytes: &[u8],
        writer: &mut WriteHalf<'_>,
    ) -> ParsedChunk {
        let Some(control) = self.control else { return ParsedChunk::default() };
        let mut parser = parser.lock();
        let was_decoding = parser.oversized_frame().is_none();
        let (unwritten, frames) = control.with_event_index(|event_index| {
            let forwardable = parser.feed(direction, bytes);
            let can_write = !forwardable.is_empty() && control.is_healthy();
            // The caller writes the remainder, and gets any error then.
            let written = if can_write { write_without_waiting(writer, forwardable) } else { 0 };
            control.count_forwarded_bytes(direction, written);
            (forwardable[written..].to_vec(), parser.intercept(direction, event_index))
        });
        control.report_frames(direction, parser.take_summaries());
        control.report_resources(parser.take_resources());
        control.report_settings(parser.take_settings());
        if was_decoding && let Some(error) = parser.oversized_frame() {
            tracing::warn!(%error, "stopped decoding a proxied connection");
        }
        ParsedChunk { unwritten, frames, is_mid_frame: parser.is_mid_frame(direction) }
    }

    /// Applies faults to their frames, and writes the frames between them in batches.
    async fn forward_frames(
        &self,
        direction: Direction,
        frames: Vec<InterceptedFrame>,
    ) -> Result<()> {
        let Some(control) = self.control else { return Ok(()) };
        let mut batch = Vec::new();
        for (index, InterceptedFrame { frame, meaning }) in frames.iter().enumerate() {
            let receipt = match direction {
                Direction::ToWorker => self.pending_receipts.lock().await.remove(&frame.id),
                Direction::ToServer => None,
            };
            if let Some(receipt) = receipt {
                control.report_injected_error(frame, meaning);
                batch.extend_from_slice(&frame.bytes);
                self.write(direction, &std::mem::take(&mut batch)).await?;
                control.report_injection(receipt.injection, &receipt.request, receipt.copies);
                continue;
            }
            if self.continue_refusal(control, frame).await? {
                continue;
            }
            if direction == Direction::ToServer
                && let Some(parser) = &self.parser
                && let Some(response) = control.adapt(frame, meaning).await
            {
                batch.extend(parser.lock().replace_kafka_response(response).unwrap_or_default());
                continue;
            }
            let Some(injection) = control.injection_for(frame, meaning) else {
                batch.extend_from_slice(&frame.bytes);
                continue;
            };
            self.write(direction, &std::mem::take(&mut batch)).await?;
            let following = &frames[index + 1..];
            let copies =
                self.apply_action(direction, control, &injection, frame, following).await?;
            if let Some(copies) = copies {
                let action = injection.does;
                control.report_injection(injection, frame, copies);
                action.end_connection().await?;
            }
        }
        self.write(direction, &batch).await
    }

    pub(super) async fn write(&self, direction: Direction, bytes: &[u8]) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.send(&mut *self.writer(direction).lock().await, direction, bytes).await
    }

    /// Writes as the network condition allows: after a block is lifted, or at a limited rate.
    async fn send(
        &self,
        writer: &mut WriteHalf<'_>,
        direction: Direction,
        data: &[u8],
    ) -> Result<()> {
        let Some(control) = self.control else { return writer.write_all(data).await };
        let mut remaining = data;
        while !remaining.is_empty() {
            control.wait_until_open(direction).await;
            let limit = control.rate_limit();
            let max_piece = limit.map_or(usize::MAX, |limit| limit.piece.max(1) as usize);
            let (piece, after_piece) = remaining.split_at(remaining.len().min(max_piece));
            writer.write_all(piece).await?;
            writer.flush().await?;
            control.count_forwarded_bytes(direction, piece.len());
            if let Some(limit) = limit {
                self.throttle(control, limit, piece.len()).await;
            }
            remaining = after_piece;
        }
        Ok(())
    }

    /// Sleeps for as long as these bytes take at the limited rate.
    async fn throttle(&self, control: &ConnectionControl, limit: RateLimit, bytes: usize) {
        if !self.was_throttled.swap(true, Ordering::Relaxed) {
            control.count_affected();
        }
        control.count_throttled_bytes(bytes);
        let delay = Duration::from_secs_f64(bytes as f64 / f64::from(limit.bytes.max(1)));
        wait::sleep_until(Instant::now() + delay).await;
    }
}
