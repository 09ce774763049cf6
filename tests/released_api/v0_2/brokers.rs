//! The types and signatures that 0.2.0 added to `brokers`, `wire` and `proxy`.

use std::collections::BTreeSet;
use std::sync::Arc;

use ackproof::brokers::{Broker, BrokerError, StoredMessage, UnitNames};
use ackproof::evidence::cursor::Cursor;
use ackproof::names::{ServerKind, TopicRole};
use ackproof::proxy::{
    ConnectionScope, NetworkCondition, ProxyAction, ProxyHooks, ProxyListener, TcpProxy,
    UnitConnections,
};
use ackproof::wire::batch::BatchMessage;
use ackproof::wire::{
    BrokerError as WireBrokerError, ConnectionParser, Direction, EventIndex, Frame, FrameSummary,
    FrameTooLong, SqlError,
};
use ackproof::{proxy, wire};

enums! {
    SqlError { SerializationFailure, Deadlock, StatementTimeout, ReadOnly }
}

open_enums! {
    ProxyAction { SqlError(SqlError), Refuse }
}

constants! {
    proxy::CAPTURE_DIR_VAR: &str;
    wire::EVENT_ID_HEADER: &str;
    wire::TLS_KIND: &str;
    wire::UNKNOWN_KIND: &str;
}

functions! {
    ProxyListener::start(ProxyListener, ServerKind, u16) -> TcpProxy;
    TcpProxy::connection_count(&TcpProxy) -> u64;
    TcpProxy::register_unit(&TcpProxy, Box<dyn ProxyHooks>) -> Arc<UnitConnections>;
    TcpProxy::attach_unit(&TcpProxy, &Arc<UnitConnections>);
    UnitConnections::set_condition(&UnitConnections, ConnectionScope, NetworkCondition);
    WireBrokerError::request_kinds(WireBrokerError) -> &'static [&'static str];
    WireBrokerError::is_possible_for(WireBrokerError, &Frame) -> bool;
    ConnectionParser::new(ServerKind, BTreeSet<String>) -> ConnectionParser;
    ConnectionParser::feed(&mut ConnectionParser, Direction, &[u8]) -> &[u8];
    ConnectionParser::parse_frames(&mut ConnectionParser, Direction, &mut EventIndex) -> Vec<Frame>;
    ConnectionParser::take_summaries(&mut ConnectionParser) -> Vec<FrameSummary>;
    ConnectionParser::is_mid_frame(&ConnectionParser, Direction) -> bool;
    ConnectionParser::success_response(&ConnectionParser, &Frame) -> Option<Vec<u8>>;
    ConnectionParser::take_unforwarded(&mut ConnectionParser, Direction) -> Vec<u8>;
    ConnectionParser::oversized_frame(&ConnectionParser) -> Option<&FrameTooLong>;
    wire::batch::split_batch(&[u8], usize) -> Option<Vec<BatchMessage>>;
    wire::fakeable_kinds(ServerKind) -> Vec<String>;
    wire::frame_kinds(ServerKind) -> Vec<String>;
    wire::response_kind_for(ServerKind, &str) -> Option<String>;
}

async_functions! {
    Broker::joint_cursor(&dyn Broker, &[UnitNames], &str) -> Result<Cursor, BrokerError>;
    Broker::read_messages(
        &dyn Broker, &UnitNames, TopicRole
    ) -> Result<Vec<StoredMessage>, BrokerError>;
}
