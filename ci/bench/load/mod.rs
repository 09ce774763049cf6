//! A load generator that produces and consumes 1 KB messages over several routes to one broker.
//! It prints each route's maximum throughput, and its latency at half of the direct route's.

mod kafka;
mod pulsar;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;
use tokio::sync::Notify;

use super::BoxError;

/// The last eight bytes of a payload are its send time.
const PAYLOAD_BYTES: usize = 1024;
const MAX_IN_FLIGHT: u32 = 256;
const MESSAGES_PER_WRITE: u32 = 32;
/// The number of messages that a consumer reads at full speed.
const BACKLOG_SIZE: u32 = 50_000;
const READ_TIMEOUT: Duration = Duration::from_secs(10);

static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

fn now_ns() -> u64 {
    EPOCH.elapsed().as_nanos() as u64
}

/// The contents of a frame from the broker.
#[derive(Default)]
struct DecodedFrame {
    /// The sequence number of an acknowledged publish.
    acked: Option<u32>,
    /// The send times of the delivered messages.
    send_times: Vec<u64>,
    /// A request that must be sent next.
    reply: Vec<u8>,
}

/// A minimal client for one connection.
trait Client: Default + Send + 'static {
    /// Sets up a producer, or a consumer that starts at the earliest message.
    fn open(
        &mut self,
        stream: &mut TcpStream,
        topic: &str,
        role: Role,
    ) -> impl Future<Output = Result<(), BoxError>> + Send;
    fn encode_publish(&self, sequence: u32, send_time: u64) -> Vec<u8>;
    fn decode(&mut self, frame: &[u8]) -> Result<DecodedFrame, BoxError>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Producer,
    Consumer,
}

/// The results of one route in one round, by name.
type Metrics = BTreeMap<&'static str, f64>;

pub async fn compare_routes(
    server: &str,
    seconds: &str,
    rounds: &str,
    routes: &[&str],
) -> Result<(), BoxError> {
    let duration = Duration::from_secs_f64(seconds.parse()?);
    let mut names = Vec::new();
    let mut ports = Vec::new();
    for route in routes {
        let (name, port) = route.split_once('=').ok_or("a way is NAME=PORT")?;
        names.push(name);
        ports.push(port.parse::<u16>()?);
    }
    let rounds = rounds.parse()?;
    let results = match server {
        "kafka" => run_rounds::<kafka::KafkaClient>(&ports, duration, rounds).await?,
        "pulsar" => run_rounds::<pulsar::PulsarClient>(&ports, duration, rounds).await?,
        other => return Err(format!("{other} is neither kafka nor pulsar").into()),
    };
    print_table(server, &names, &results);
    Ok(())
}

async fn run_rounds<C: Client>(
    ports: &[u16],
    duration: Duration,
    rounds: u32,
) -> Result<Vec<Vec<Metrics>>, BoxError> {
    let backlog_topic = format!("load-{}-backlog", std::process::id());
    produce::<C>(ports[0], &backlog_topic, Load::Burst(BACKLOG_SIZE)).await?;
    // The first round warms up the broker and does not count.
    run_round::<C>(ports, duration, &backlog_topic, 0).await?;
    let mut results = Vec::new();
    for round in 1..=rounds {
        results.push(run_round::<C>(ports, duration, &backlog_topic, round).await?);
    }
    Ok(results)
}

/// Measures every route once.
async fn run_round<C: Client>(
    ports: &[u16],
    duration: Duration,
    backlog_topic: &str,
    round: u32,
) -> Result<Vec<Metrics>, BoxError> {
    let direct_port = ports[0];
    let topic_name =
        |phase: &str, route: usize| format!("load-{}-{round}-{phase}-{route}", std::process::id());
    let mut metrics = vec![Metrics::new(); ports.len()];
    // The first route meets a colder broker, so each round starts with a different one.
    let mut order: Vec<usize> = (0..ports.len()).collect();
    order.rotate_left(round as usize % ports.len());
    for &route in &order {
        let topic = topic_name("full", route);
        let stats = produce::<C>(ports[route], &topic, Load::Saturate(duration)).await?;
        metrics[route].insert("produce 1/s", stats.messages_per_s());
    }
    let rate = metrics[0]["produce 1/s"] / 2.0;
    let count = (rate * duration.as_secs_f64()) as u32;
    let half_load = Load::Paced { rate, count };
    for &route in &order {
        let stats = produce::<C>(ports[route], &topic_name("half", route), half_load).await?;
        metrics[route].insert("half load 1/s", stats.messages_per_s());
        add_percentiles(&mut metrics[route], ["produce p50 µs", "produce p99 µs"], stats.latencies);
    }
    for &route in &order {
        let started = Instant::now();
        let received = consume::<C>(ports[route], backlog_topic.to_owned(), BACKLOG_SIZE).await?;
        let messages_per_s = received.len() as f64 / started.elapsed().as_secs_f64();
        metrics[route].insert("consume 1/s", messages_per_s);
    }
    for route in order {
        let topic = topic_name("flow", route);
        // The topic must exist before the consumer starts.
        produce::<C>(direct_port, &topic, Load::Burst(1)).await?;
        let consumer = tokio::spawn(consume::<C>(ports[route], topic.clone(), count + 1));
        produce::<C>(direct_port, &topic, half_load).await?;
        let mut latencies = consumer.await??;
        // The first message waited for the consumer to start.
        latencies.remove(0);
        add_percentiles(&mut metrics[route], ["consume p50 µs", "consume p99 µs"], latencies);
    }
    Ok(metrics)
}

fn add_percentiles(metrics: &mut Metrics, names: [&'static str; 2], mut latencies: Vec<u64>) {
    latencies.sort_unstable();
    let count = latencies.len();
    for (name, quantile) in names.into_iter().zip([0.5, 0.99]) {
        let index = ((count as f64 * quantile) as usize).min(count.saturating_sub(1));
        metrics.insert(name, latencies.get(index).map_or(f64::NAN, |ns| *ns as f64 / 1000.0));
    }
}

#[derive(Debug, Clone, Copy)]
enum Load {
    /// Full speed for this long.
    Saturate(Duration),
    /// This many messages at full speed.
    Burst(u32),
    /// `count` messages at `rate` per second.
    Paced { rate: f64, count: u32 },
}

impl Load {
    /// The total number of messages that may have been sent by now.
    fn messages_due(self, elapsed: Duration) -> u32 {
        match self {
            Self::Saturate(_) => u32::MAX,
            Self::Burst(count) => count,
            Self::Paced { rate, count } => count.min((elapsed.as_secs_f64() * rate) as u32 + 1),
        }
    }
}

struct ProducerStats {
    /// Nanoseconds from each send to its acknowledgment.
    latencies: Vec<u64>,
    /// The time until the last acknowledgment.
    elapsed: Duration,
}

impl ProducerStats {
    fn messages_per_s(&self) -> f64 {
        self.latencies.len() as f64 / self.elapsed.as_secs_f64()
    }
}

/// Shared by a producer and the task that reads its acknowledgments.
struct ProducerState<C> {
    client: Mutex<C>,
    /// A ring buffer, indexed by sequence number.
    send_times: Vec<AtomicU64>,
    acked_count: AtomicU32,
    ack_received: Notify,
}

async fn produce<C: Client>(port: u16, topic: &str, load: Load) -> Result<ProducerStats, BoxError> {
    let (client, stream) = connect::<C>(port, topic, Role::Producer).await?;
    let (read_half, mut write_half) = stream.into_split();
    let state = Arc::new(ProducerState {
        client: Mutex::new(client),
        send_times: (0..MAX_IN_FLIGHT).map(|_| AtomicU64::new(0)).collect(),
        acked_count: AtomicU32::new(0),
        ack_received: Notify::new(),
    });
    let reader = tokio::spawn(read_acks(Arc::clone(&state), read_half));
    let started = Instant::now();
    let mut sent = 0;
    let mut buffer = Vec::new();
    let is_finished = |sent: u32| match load {
        Load::Burst(count) | Load::Paced { count, .. } => sent >= count,
        Load::Saturate(duration) => started.elapsed() >= duration,
    };
    let wait_for_ack =
        || tokio::time::timeout(Duration::from_millis(1), state.ack_received.notified());
    while !is_finished(sent) && !reader.is_finished() {
        let free_slots = MAX_IN_FLIGHT - (sent - state.acked_count.load(Ordering::Acquire));
        let due = load.messages_due(started.elapsed()).saturating_sub(sent);
        let count = due.min(free_slots).min(MESSAGES_PER_WRITE);
        if count == 0 {
            let _ = wait_for_ack().await;
            continue;
        }
        buffer.clear();
        for sequence in sent..sent + count {
            let now = now_ns();
            state.send_times[(sequence % MAX_IN_FLIGHT) as usize].store(now, Ordering::Release);
            buffer
                .extend(state.client.lock().map_err(|_| "a panic")?.encode_publish(sequence, now));
        }
        write_half.write_all(&buffer).await?;
        sent += count;
    }
    while state.acked_count.load(Ordering::Acquire) < sent && !reader.is_finished() {
        let _ = wait_for_ack().await;
    }
    let elapsed = started.elapsed();
    write_half.shutdown().await?;
    Ok(ProducerStats { latencies: reader.await??, elapsed })
}

/// Reads until the connection closes. Returns each publish's latency in nanoseconds.
async fn read_acks<C: Client>(
    state: Arc<ProducerState<C>>,
    mut stream: OwnedReadHalf,
) -> Result<Vec<u64>, BoxError> {
    let mut latencies = Vec::new();
    let mut frames = FrameBuffer::default();
    while tokio::time::timeout(READ_TIMEOUT, frames.read_from(&mut stream)).await?? {
        let now = now_ns();
        while let Some(frame) = frames.next_frame() {
            let decoded = state.client.lock().map_err(|_| "a panic")?.decode(frame)?;
            let Some(sequence) = decoded.acked else { continue };
            let send_time = &state.send_times[(sequence % MAX_IN_FLIGHT) as usize];
            latencies.push(now.saturating_sub(send_time.load(Ordering::Acquire)));
            state.acked_count.fetch_add(1, Ordering::Release);
            state.ack_received.notify_one();
        }
    }
    Ok(latencies)
}

/// Reads `count` messages. Returns each one's end-to-end latency in nanoseconds.
async fn consume<C: Client>(port: u16, topic: String, count: u32) -> Result<Vec<u64>, BoxError> {
    let (mut client, mut stream) = connect::<C>(port, &topic, Role::Consumer).await?;
    let mut latencies = Vec::new();
    let mut frames = FrameBuffer::default();
    while latencies.len() < count as usize {
        if !tokio::time::timeout(READ_TIMEOUT, frames.read_from(&mut stream)).await?? {
            return Err("the server has ended the connection".into());
        }
        let now = now_ns();
        let mut replies = Vec::new();
        while let Some(frame) = frames.next_frame() {
            let decoded = client.decode(frame)?;
            latencies.extend(decoded.send_times.iter().map(|time| now.saturating_sub(*time)));
            replies.extend(decoded.reply);
        }
        stream.write_all(&replies).await?;
    }
    Ok(latencies)
}

async fn connect<C: Client>(
    port: u16,
    topic: &str,
    role: Role,
) -> Result<(C, TcpStream), BoxError> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    let mut client = C::default();
    client.open(&mut stream, topic, role).await?;
    Ok((client, stream))
}

/// Sends a request, and returns the response without its length prefix.
async fn round_trip(stream: &mut TcpStream, request: &[u8]) -> Result<Vec<u8>, BoxError> {
    stream.write_all(request).await?;
    let mut response = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

/// Splits a byte stream into length-prefixed frames.
#[derive(Default)]
struct FrameBuffer {
    bytes: Vec<u8>,
    position: usize,
}

impl FrameBuffer {
    /// Returns false at the end of the stream.
    async fn read_from(
        &mut self,
        stream: &mut (impl AsyncReadExt + Unpin),
    ) -> std::io::Result<bool> {
        self.bytes.drain(..self.position);
        self.position = 0;
        self.bytes.reserve(256 * 1024);
        Ok(stream.read_buf(&mut self.bytes).await? > 0)
    }

    /// The next complete frame, without its length prefix.
    fn next_frame(&mut self) -> Option<&[u8]> {
        let prefix = self.bytes.get(self.position..self.position + 4)?;
        let length = u32::from_be_bytes(prefix.try_into().ok()?) as usize;
        let frame = self.bytes.get(self.position + 4..self.position + 4 + length)?;
        self.position += 4 + length;
        Some(frame)
    }
}

/// Prints medians over the rounds. A ratio to the direct route is always taken within one round.
fn print_table(server: &str, route_names: &[&str], rounds: &[Vec<Metrics>]) {
    let count = rounds.len();
    println!("{server}, {PAYLOAD_BYTES} bytes, {count} rounds: median (of the direct way's)");
    print!("{:16}", "");
    route_names.iter().for_each(|name| print!("{name:>20}"));
    println!();
    for metric in rounds[0][0].keys() {
        print!("{metric:16}");
        for route in 0..route_names.len() {
            let value = median(rounds.iter().map(|round| round[route][metric]));
            let ratio = median(rounds.iter().map(|round| round[route][metric] / round[0][metric]));
            print!("{:>20}", format!("{value:.0} ({ratio:.2})"));
        }
        println!();
    }
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
