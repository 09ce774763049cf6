//! The actions that the proxy can apply to one frame.

use std::future::pending;
use std::io::{ErrorKind, Result};
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use super::carry::{Connection, Ends};
use super::lane::Line;
#[cfg(feature = "servers")]
use crate::spec::frame::FrameAction;
use crate::wait;
use crate::wire::{BrokerError, Failing, Frame, Way};

/// A frame that a fault wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Strike {
    pub fault: String,
    pub does: Does,
}

/// What happens to a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Does {
    /// It does not arrive; what stands behind it does.
    Drop,
    /// It arrives twice.
    Duplicate,
    /// It arrives later, and so does all that stands behind it.
    Delay(Duration),
    /// The connection is reset in its place.
    SeverBefore,
    /// It arrives, and then the connection is reset.
    SeverAfter,
    /// It waits for its lane's owner, and so does all that stands behind it. What is for the worker
    /// does not go on then: nobody is there any more.
    Hold,
    /// The same, and then the connection is reset in its place: the server is gone.
    HoldAndSever,
    /// The server does not get it, and the worker gets an answer as if it had.
    Forget,
    /// It is the first that no longer arrives: the owner parts the worker from its servers.
    PartBefore,
    /// It is the last that arrives.
    PartAfter,
    /// The frame waits for the fault, then is forwarded in either direction.
    Pause,
    /// The request gets this error response. The receipt follows once the response is sent.
    Error(BrokerError),
}

impl Does {
    /// The proxy's part of a suite's frame action.
    #[cfg(feature = "servers")]
    pub(crate) fn of(action: FrameAction, ack_timeout_ms: Option<u64>) -> Self {
        match action {
            FrameAction::Drop => Self::Drop,
            FrameAction::Duplicate => Self::Duplicate,
            FrameAction::Delay(time) => {
                Self::Delay(Duration::from_millis(time.ms(ack_timeout_ms).unwrap_or_default()))
            }
            FrameAction::Sever => Self::SeverBefore,
            FrameAction::SeverAfter => Self::SeverAfter,
            FrameAction::Hold => Self::Hold,
            FrameAction::Swallow => Self::HoldAndSever,
            FrameAction::Terminate | FrameAction::HandOver => Self::Pause,
            FrameAction::Forget => Self::Forget,
            FrameAction::Error(error) => Self::Error(error),
            FrameAction::DieBefore => Self::PartBefore,
            FrameAction::DieAfter => Self::PartAfter,
        }
    }

    /// Returns an error if the action ends the connection after its frame.
    pub(super) async fn end_connection(self) -> Result<()> {
        match self {
            Self::SeverBefore | Self::HoldAndSever => Err(ErrorKind::ConnectionAborted.into()),
            // A reset could discard the frame that was just forwarded, so this closes normally.
            Self::SeverAfter => Err(ErrorKind::BrokenPipe.into()),
            // Pulsar disconnects producers after a failed write, so none can overtake it.
            Self::Error(BrokerError::PersistenceError) => Err(ErrorKind::BrokenPipe.into()),
            // The unit ends all connections of the process, including this one.
            Self::PartBefore | Self::PartAfter => pending().await,
            _ => Ok(()),
        }
    }
}

impl Connection {
    /// Applies a fault to a frame. If its receipt is due, returns how often it was forwarded.
    pub(super) async fn strike(
        &self,
        way: Way,
        line: &Line,
        strike: &Strike,
        frame: &Frame,
        ends: &Ends<'_>,
    ) -> Result<Option<u32>> {
        let mut held = None;
        let copies = match strike.does {
            Does::Drop | Does::SeverBefore | Does::PartBefore => 0,
            Does::SeverAfter | Does::PartAfter => 1,
            Does::Duplicate => 2,
            Does::Delay(time) => {
                wait::late(Instant::now() + time).await;
                1
            }
            Does::Hold | Does::HoldAndSever => {
                held = Some(self.holding.lock().await);
                line.hold(strike, frame).await;
                u32::from(strike.does == Does::Hold && way == Way::ToServer)
            }
            Does::Pause => {
                let _held = self.holding.lock().await;
                line.hold(strike, frame).await;
                // The worker may have exited by now, and the fault still needs its receipt.
                return Ok(Some(u32::from(self.write(way, &frame.bytes, ends).await.is_ok())));
            }
            Does::Error(error) => match self.fail(frame, error) {
                Some(Failing::Response(response)) => {
                    self.write(Way::ToWorker, &response, ends).await?;
                    0
                }
                Some(Failing::Request(request)) => {
                    let receipt = (strike.clone(), frame.clone(), u32::from(error.is_applied()));
                    self.failing.lock().await.insert(frame.id, receipt);
                    return self.write(way, &request, ends).await.map(|()| None);
                }
                None => return self.write(way, &frame.bytes, ends).await.map(|()| None),
            },
            Does::Forget => match self.answer(frame) {
                Some(answer) => {
                    self.write(Way::ToWorker, &answer, ends).await?;
                    0
                }
                None => 1,
            },
        };
        for _ in 0..copies {
            self.write(way, &frame.bytes, ends).await?;
        }
        drop(held);
        Ok(Some(copies))
    }

    fn fail(&self, request: &Frame, error: BrokerError) -> Option<Failing> {
        let conversation = self.conversation.as_ref()?;
        conversation.lock().unwrap_or_else(PoisonError::into_inner).fail(request, error)
    }

    /// What the server would have said to a frame.
    fn answer(&self, frame: &Frame) -> Option<Vec<u8>> {
        let conversation = self.conversation.as_ref()?;
        conversation.lock().unwrap_or_else(PoisonError::into_inner).answer(frame)
    }
}
