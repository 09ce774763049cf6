//! The channel through which servers and units report their progress to the terminal.

use tokio::sync::mpsc::UnboundedSender;

use crate::reports::progress::ProgressEvent;

pub(crate) type ProgressSender = UnboundedSender<ProgressEvent>;
