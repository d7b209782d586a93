//! A minimal ping-pong machine for simulator tests and benchmarks.
//!
//! Each node pings its neighbour, either on a timer or as soon as the last ping is answered. That
//! exercises the network and the clocks.
//!
//! Requests exercise the disk, which holds one number. A nonzero request overwrites that number and
//! is answered once the write completes. Request 0 writes nothing: it waits for earlier writes, and
//! replies with the number of writes that were complete when it arrived. After a boot, the first
//! ping carries the number on the disk, so a test can see what survived a crash.

use shardlab_base::hash::tagged;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_base::{Duration, NodeId, Rng};

/// A node that pings one neighbour and answers every ping with a pong.
#[derive(Clone, Debug)]
pub struct Ping {
    neighbour: NodeId,
    interval: Duration,
    /// The number on disk at boot plus the pongs received since. Timed pings carry this number.
    pongs: u32,
}

/// The node to ping, and how often.
#[derive(Clone, Copy, Debug)]
pub struct PingConfig {
    pub neighbour: NodeId,
    /// Zero sends the next ping as soon as the pong arrives.
    pub interval: Duration,
}

/// Both messages carry the sequence number of the ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PingMessage {
    Ping(u32),
    Pong(u32),
}

tagged!(PingMessage {
    0 Ping(payload),
    1 Pong(payload),
});

impl Machine for Ping {
    type Config = PingConfig;
    type Durable = u32;
    type Write = u32;
    type Message = PingMessage;
    type Timer = ();
    type Request = u32;
    type Reply = u32;
    type TraceEvent = u32;

    fn boot(config: &PingConfig, durable: &u32, ctx: &mut Context<'_, Self>) -> Self {
        ctx.send(config.neighbour, PingMessage::Ping(*durable));
        if config.interval > Duration::ZERO {
            ctx.set_timer((), config.interval);
        }
        Self { neighbour: config.neighbour, interval: config.interval, pongs: *durable }
    }

    fn apply_write(durable: &mut u32, write: u32) {
        *durable = write;
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message: PingMessage::Ping(number) } => {
                ctx.send(from, PingMessage::Pong(number));
            }
            Input::Message { from, message: PingMessage::Pong(number) } => {
                self.pongs = self.pongs.wrapping_add(1);
                if self.interval == Duration::ZERO {
                    ctx.send(from, PingMessage::Ping(number.wrapping_add(1)));
                }
            }
            Input::Timer(()) => {
                ctx.send(self.neighbour, PingMessage::Ping(self.pongs));
                ctx.set_timer((), self.interval);
            }
            // Request 0 writes nothing. It waits for earlier writes to complete before it replies.
            Input::Request { id, request: 0 } => {
                ctx.fence();
                ctx.reply(id, ctx.completed_writes);
            }
            Input::WriteFailed(_) => ctx.halt(),
            Input::Request { id, request } => {
                ctx.persist(request);
                ctx.reply(id, request);
                ctx.trace(request);
            }
        }
    }

    fn tear_write(write: u32, _: &mut Rng) -> Option<u32> {
        // Only the low half reaches the disk.
        Some(write & 0xffff)
    }

    fn corrupt(durable: &mut u32, _: &mut Rng) -> bool {
        *durable ^= 1;
        true
    }

    fn disk_bytes(_: &u32) -> u64 {
        4
    }

    fn message_bytes(_: &PingMessage) -> u64 {
        16
    }

    fn write_bytes(_: &u32) -> u64 {
        4
    }
}
