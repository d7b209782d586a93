//! A throughput baseline for our simulator: nodes in a ring exchange pings in NeXosim, a
//! third-party discrete-event simulator. It runs on one thread, without faults or tracing.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use nexosim::model::{Context, Model, schedulable};
use nexosim::ports::Output;
use nexosim::simulation::{Mailbox, SimInit, SimulationError};
use nexosim::time::MonotonicTime;
use serde::{Deserialize, Serialize};

/// Counts sends and deliveries.
static EVENT_COUNT: AtomicU64 = AtomicU64::new(0);

/// A node that pings its successor and replies to its predecessor.
#[derive(Default, Serialize, Deserialize)]
struct PingNode {
    ping: Output<u32>,
    pong: Output<u32>,
    rng_state: u64,
}

#[Model]
impl PingNode {
    #[nexosim(init)]
    async fn boot(&mut self, context: &Context<Self>) {
        let latency = self.draw_latency();
        let _ = context.schedule_event(latency, schedulable!(Self::send_ping), 0);
    }

    /// Draws a latency between 0.5 and 1.5 ms (xorshift) and counts the send.
    fn draw_latency(&mut self) -> Duration {
        self.rng_state ^= self.rng_state << 13;
        self.rng_state ^= self.rng_state >> 7;
        self.rng_state ^= self.rng_state << 17;
        EVENT_COUNT.fetch_add(1, Ordering::Relaxed);
        Duration::from_micros(500 + self.rng_state % 1_000)
    }

    fn on_ping(&mut self, number: u32, context: &Context<Self>) {
        EVENT_COUNT.fetch_add(1, Ordering::Relaxed);
        let latency = self.draw_latency();
        let _ = context.schedule_event(latency, schedulable!(Self::send_pong), number);
    }

    fn on_pong(&mut self, number: u32, context: &Context<Self>) {
        EVENT_COUNT.fetch_add(1, Ordering::Relaxed);
        let latency = self.draw_latency();
        let _ =
            context.schedule_event(latency, schedulable!(Self::send_ping), number.wrapping_add(1));
    }

    #[nexosim(schedulable)]
    async fn send_ping(&mut self, number: u32) {
        self.ping.send(number).await;
    }

    #[nexosim(schedulable)]
    async fn send_pong(&mut self, number: u32) {
        self.pong.send(number).await;
    }
}

/// Runs at least `events` events and returns the actual count.
pub(crate) fn ping(nodes: usize, events: u64) -> Result<u64, SimulationError> {
    let mailboxes: Vec<Mailbox<PingNode>> = (0..nodes).map(|_| Mailbox::new()).collect();
    let mut models: Vec<PingNode> = (1..=nodes as u64)
        .map(|node| PingNode {
            rng_state: node.wrapping_mul(0x9e37_79b9_7f4a_7c15),
            ..PingNode::default()
        })
        .collect();
    for node in 0..nodes {
        let next = (node + 1) % nodes;
        models[node].ping.connect(PingNode::on_ping, &mailboxes[next]);
        models[next].pong.connect(PingNode::on_pong, &mailboxes[node]);
    }
    let mut bench = SimInit::with_num_threads(1);
    for (node, (model, mailbox)) in models.into_iter().zip(mailboxes).enumerate() {
        bench = bench.add_model(model, mailbox, &node.to_string());
    }
    EVENT_COUNT.store(0, Ordering::Relaxed);
    let mut simulation = bench.init(MonotonicTime::EPOCH)?;
    while EVENT_COUNT.load(Ordering::Relaxed) < events {
        simulation.step()?;
    }
    Ok(EVENT_COUNT.load(Ordering::Relaxed))
}
