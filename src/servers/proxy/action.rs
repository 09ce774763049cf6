//! The actions that the proxy can apply to one frame.

use std::future::pending;
use std::io::{ErrorKind, Result};
use std::time::{Duration, Instant};

use super::forwarding::{Connection, PendingReceipt};
use super::late_delivery::LateRequest;
use super::unit_connections::ConnectionControl;
use crate::checks::spec::frame::FrameAction;
use crate::checks::spec::interaction::{Action, Handling};
use crate::host::wait;
use crate::wire::catalog::Effect;
use crate::wire::operation::{InterceptedFrame, Side};
use crate::wire::refusal::{ClosedProducer, Refusal};
use crate::wire::{BrokerError, Direction, ErrorInjection, Frame, SqlError};

/// A fault to inject at a frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameInjection {
    /// The id of the fault.
    pub fault: String,
    /// The action to apply to the frame.
    pub(crate) does: ProxyAction,
}

/// What the proxy does with a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProxyAction {
    /// Discards the frame. Later frames are forwarded.
    Drop,
    /// Forwards the frame twice.
    Duplicate,
    /// Delays the frame and the traffic behind it.
    Delay(Duration),
    /// Resets the connection instead of forwarding the frame.
    SeverBefore,
    /// Forwards the frame, then closes the connection.
    SeverAfter,
    /// Holds the frame and the traffic behind it until [`super::ProxyHooks::hold`] returns. A frame
    /// for the worker is then discarded, because the worker has been killed.
    Hold,
    /// Holds the frame, then resets the connection instead of forwarding it, as if the server died.
    HoldAndSever,
    /// Discards the request and sends the worker a success response.
    Forget,
    /// Discards the frame and all later traffic. The unit then disconnects the worker's process.
    PartBefore,
    /// Like `PartBefore`, but forwards this frame first.
    PartAfter,
    /// Like `Hold`, but the frame is then forwarded in either direction.
    Pause,
    /// The request gets this error response. The receipt follows once the response is sent.
    Error(BrokerError),
    /// The statement fails with this error. The receipt follows once the response is sent.
    SqlError(SqlError),
    /// The request gets an error that the client does not retry. The receipt follows that error.
    Refuse,
    /// Like `Error`, with the protocol's name for the error, such as `NOT_COORDINATOR`.
    NamedError(&'static str),
    /// Resets the worker's side of the connection, holds the request, and then forwards it.
    DeliverLate,
    /// Like `SqlError`, but PostgreSQL denies the permission, which no retry cures.
    Deny,
}

impl ProxyAction {
    /// The proxy's part of a suite's frame action.
    pub(crate) fn from_frame_action(action: FrameAction, ack_timeout_ms: Option<u64>) -> Self {
        match action {
            FrameAction::Drop => Self::Drop,
            FrameAction::Duplicate => Self::Duplicate,
            FrameAction::Delay(time) => Self::Delay(Duration::from_millis(
                time.to_millis(ack_timeout_ms).unwrap_or_default(),
            )),
            FrameAction::Sever => Self::SeverBefore,
            FrameAction::SeverAfter => Self::SeverAfter,
            FrameAction::Hold => Self::Hold,
            FrameAction::Swallow => Self::HoldAndSever,
            FrameAction::Terminate | FrameAction::HandOver => Self::Pause,
            FrameAction::Forget => Self::Forget,
            FrameAction::Error(error) => Self::Error(error),
            FrameAction::SqlError(error) => Self::SqlError(error),
            FrameAction::Refuse => Self::Refuse,
            FrameAction::DieBefore => Self::PartBefore,
            FrameAction::DieAfter => Self::PartAfter,
        }
    }

    /// The proxy's part of an action of the interaction model. Without an `error_response`, a
    /// request fails by losing its connection.
    pub(crate) fn for_interaction(
        action: Action,
        side: Side,
        error_response: Option<Self>,
    ) -> Self {
        match (action.handling(), side) {
            (Handling::Fail, _) => error_response.unwrap_or(Self::SeverBefore),
            (Handling::Disconnect, Side::OneWay) => Self::PartAfter,
            (Handling::Disconnect, _) => Self::PartBefore,
            (Handling::DropResponse | Handling::HoldResponse, Side::OneWay) => Self::SeverAfter,
            (Handling::DropResponse, _) => Self::SeverBefore,
            (Handling::HoldThenApply, _) => Self::Pause,
            (Handling::HoldThenDiscard | Handling::HoldResponse, _) => Self::HoldAndSever,
            (Handling::DeliverLate, _) => Self::DeliverLate,
        }
    }

    /// Returns an error if the action ends the connection after its frame.
    pub(super) async fn end_connection(self) -> Result<()> {
        match self {
            Self::SeverBefore | Self::HoldAndSever => Err(ErrorKind::ConnectionAborted.into()),
            // A reset could discard the frame that was just forwarded, so this closes normally.
            Self::SeverAfter => Err(ErrorKind::BrokenPipe.into()),
            // The unit ends all connections of the process, including this one.
            Self::PartBefore | Self::PartAfter => pending().await,
            _ => Ok(()),
        }
    }
}

impl Connection<'_> {
    /// Applies a fault to a frame. If its receipt is due, returns how often it was forwarded.
    /// `following` are the frames that arrived with it.
    pub(super) async fn apply_action(
        &self,
        direction: Direction,
        control: &ConnectionControl,
        injection: &FrameInjection,
        frame: &Frame,
        following: &[InterceptedFrame],
    ) -> Result<Option<u32>> {
        let mut hold_guard = None;
        let copies = match injection.does {
            ProxyAction::Drop | ProxyAction::SeverBefore | ProxyAction::PartBefore => 0,
            ProxyAction::SeverAfter | ProxyAction::PartAfter => 1,
            ProxyAction::Duplicate => 2,
            ProxyAction::Delay(delay) => {
                wait::sleep_until(Instant::now() + delay).await;
                1
            }
            ProxyAction::Hold | ProxyAction::HoldAndSever => {
                hold_guard = Some(self.hold_lock.lock().await);
                control.hold(injection, frame).await;
                u32::from(injection.does == ProxyAction::Hold && direction == Direction::ToServer)
            }
            ProxyAction::Pause => {
                let _hold_guard = self.hold_lock.lock().await;
                control.hold(injection, frame).await;
                // The worker may have exited by now, and the fault still needs its receipt.
                let is_forwarded = self.write(direction, &frame.bytes).await.is_ok();
                return Ok(Some(u32::from(is_forwarded)));
            }
            ProxyAction::Error(error) => {
                return self.fail(direction, control, injection, frame, error.name()).await;
            }
            ProxyAction::NamedError(name) => {
                return self.fail(direction, control, injection, frame, name).await;
            }
            ProxyAction::DeliverLate => {
                let request = LateRequest::new(control.server(), injection, frame, following);
                *self.late_request.lock() = Some(request);
                return Err(ErrorKind::ConnectionAborted.into());
            }
            ProxyAction::SqlError(error) => {
                let parser = self.parser.as_ref();
                let failing =
                    parser.and_then(|parser| parser.lock().inject_sql_error(frame, error));
                return self.fail_statement(injection, frame, failing).await;
            }
            ProxyAction::Deny => {
                let failing = self.parser.as_ref().and_then(|parser| parser.lock().deny(frame));
                return self.fail_statement(injection, frame, failing).await;
            }
            ProxyAction::Refuse => return self.refuse(injection, frame).await,
            ProxyAction::Forget => match self.success_response(frame) {
                Some(response) => {
                    self.write(Direction::ToWorker, &response).await?;
                    0
                }
                None => 1,
            },
        };
        for _ in 0..copies {
            self.write(direction, &frame.bytes).await?;
        }
        drop(hold_guard);
        Ok(Some(copies))
    }

    /// Answers a request with an error, or forwards a frame that cannot get it.
    async fn fail(
        &self,
        direction: Direction,
        control: &ConnectionControl,
        injection: &FrameInjection,
        frame: &Frame,
        error_name: &str,
    ) -> Result<Option<u32>> {
        match self.inject_error(frame, error_name) {
            Some((effect, ErrorInjection::Response(response))) => {
                self.write(Direction::ToWorker, &response).await?;
                control.report_injection(injection.clone(), frame, 0);
                if effect == Effect::Disconnected {
                    // A reset could discard the response, so this closes normally.
                    return Err(ErrorKind::BrokenPipe.into());
                }
            }
            Some((effect, ErrorInjection::Request(request))) => {
                let copies = u32::from(effect == Effect::Applied);
                self.defer_receipt(frame.id, injection, frame, copies).await;
                self.write(direction, &request).await?;
            }
            None => self.write(direction, &frame.bytes).await?,
        }
        Ok(None)
    }

    /// Sends `failing` in place of a statement, or else forwards a frame that cannot fail.
    async fn fail_statement(
        &self,
        injection: &FrameInjection,
        statement: &Frame,
        failing: Option<Vec<u8>>,
    ) -> Result<Option<u32>> {
        if failing.is_some() {
            self.defer_receipt(Some(SqlError::RESPONSE_ID), injection, statement, 0).await;
        }
        let request = failing.as_ref().unwrap_or(&statement.bytes);
        self.write(Direction::ToServer, request).await.map(|()| None)
    }

    async fn refuse(&self, injection: &FrameInjection, request: &Frame) -> Result<Option<u32>> {
        let (Some(parser), Some(refusal)) = (&self.parser, Refusal::of(request)) else {
            return self.write(Direction::ToServer, &request.bytes).await.map(|()| None);
        };
        match refusal {
            Refusal::Response(response) => {
                let placeholder = parser.lock().replace_kafka_response(response);
                // The client expects no response, so it never learns of the refusal.
                let Some(placeholder) = placeholder else { return Ok(Some(0)) };
                self.defer_receipt(request.id, injection, request, 0).await;
                self.write(Direction::ToServer, &placeholder).await?;
            }
            Refusal::CloseProducer(producer) => {
                parser.lock().hold_kind(ClosedProducer::REOPEN);
                let notification = producer.notification();
                let receipt = PendingReceipt::new(injection, request, 0);
                self.closed_producers.lock().push((producer, receipt));
                self.write(Direction::ToWorker, &notification).await?;
            }
        }
        Ok(None)
    }

    /// Discards the requests of a Pulsar producer that [`Self::refuse`] has closed, and rejects its
    /// first attempt to reopen. Returns false for any other frame.
    pub(super) async fn continue_refusal(
        &self,
        control: &ConnectionControl,
        request: &Frame,
    ) -> Result<bool> {
        let (rejection, receipt) = {
            let mut closed = self.closed_producers.lock();
            let Some(index) = closed.iter().position(|(producer, _)| producer.owns(request)) else {
                return Ok(false);
            };
            let Some(rejection) = closed[index].0.reject(request) else { return Ok(true) };
            (rejection, closed.remove(index).1)
        };
        self.write(Direction::ToWorker, &rejection).await?;
        control.report_injection(receipt.injection, &receipt.request, receipt.copies);
        Ok(true)
    }

    fn inject_error(&self, request: &Frame, error_name: &str) -> Option<(Effect, ErrorInjection)> {
        self.parser.as_ref()?.lock().inject_error(request, error_name)
    }

    /// Reports the injection once the response with this id has been sent to the worker.
    async fn defer_receipt(
        &self,
        response_id: Option<u64>,
        injection: &FrameInjection,
        request: &Frame,
        copies: u32,
    ) {
        let receipt = PendingReceipt::new(injection, request, copies);
        self.pending_receipts.lock().await.insert(response_id, receipt);
    }

    fn success_response(&self, request: &Frame) -> Option<Vec<u8>> {
        self.parser.as_ref()?.lock().success_response(request)
    }
}
