//! The runner's requests to ZooKeeper and to a bookie, neither of which has an admin API. An open
//! port would prove nothing, because Docker accepts connections for a server that is not listening.

use std::io::{Error, Result};
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::wire::protobuf::Value::{Bytes, Number};
use crate::wire::protobuf::encode_fields;

const TIMEOUT: Duration = Duration::from_secs(5);
/// Starts the part of a `dump` that a server has only once it serves clients.
const EPHEMERAL_HEADING: &str = "ephemeral nodes dump:";

/// The paths of ZooKeeper's ephemeral nodes, which exist as long as the session of their creator.
pub(super) async fn ephemeral_paths(port: u16) -> Result<Vec<String>> {
    let exchange = async {
        let mut dump = String::new();
        send(port, b"dump").await?.read_to_string(&mut dump).await?;
        Ok::<_, Error>(dump)
    };
    let dump = tokio::time::timeout(TIMEOUT, exchange).await??;
    let (_, listing) = dump
        .split_once(EPHEMERAL_HEADING)
        .ok_or_else(|| Error::other(format!("not serving: `{}`", dump.trim())))?;
    let paths = listing.lines().map(str::trim).filter(|line| line.starts_with('/'));
    Ok(paths.map(str::to_owned).collect())
}

/// Asks a bookie for the size of its disks, and returns the length of the response.
pub(super) async fn bookie_info(port: u16) -> Result<u32> {
    // Field numbers and values are those of BookkeeperProtocol.proto.
    const VERSION_THREE: u64 = 3;
    const GET_BOOKIE_INFO: u64 = 8;
    const TOTAL_DISK_CAPACITY: u64 = 1;
    let header =
        encode_fields(&[(1, Number(VERSION_THREE)), (2, Number(GET_BOOKIE_INFO)), (3, Number(1))]);
    let body = encode_fields(&[(1, Number(TOTAL_DISK_CAPACITY))]);
    let request = encode_fields(&[(1, Bytes(&header)), (105, Bytes(&body))]);
    let frame = [&(request.len() as u32).to_be_bytes()[..], &request].concat();
    let exchange = async { send(port, &frame).await?.read_u32().await };
    tokio::time::timeout(TIMEOUT, exchange).await?
}

async fn send(port: u16, request: &[u8]) -> Result<TcpStream> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    stream.write_all(request).await?;
    Ok(stream)
}
