//! A minimal ping-pong machine for simulator tests and benchmarks.

use shardlab_base::hash::tagged;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_base::{NodeId, Rng, Span};

#[derive(Clone, Debug)]
pub struct Ping {
    neighbour: NodeId,
    every: Span,
    heard: u32,
}

#[derive(Clone, Copy, Debug)]
pub struct PingConfig {
    pub neighbour: NodeId,
    /// Zero sends the next ping as soon as the pong arrives.
    pub every: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Ping(u32),
    Pong(u32),
}

tagged!(Call {
    0 Ping(a),
    1 Pong(a),
});

impl Machine for Ping {
    type Config = PingConfig;
    type Durable = u32;
    type Write = u32;
    type Message = Call;
    type Timer = ();
    type Request = u32;
    type Reply = u32;
    type Note = u32;

    fn boot(config: &PingConfig, durable: &u32, turn: &mut Turn<'_, Self>) -> Self {
        turn.send(config.neighbour, Call::Ping(*durable));
        if config.every > Span::ZERO {
            turn.arm((), config.every);
        }
        Self { neighbour: config.neighbour, every: config.every, heard: *durable }
    }

    fn settle(durable: &mut u32, write: u32) {
        *durable = write;
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Message { from, message: Call::Ping(number) } => {
                turn.send(from, Call::Pong(number));
            }
            Input::Message { from, message: Call::Pong(number) } => {
                self.heard = self.heard.wrapping_add(1);
                if self.every == Span::ZERO {
                    turn.send(from, Call::Ping(number.wrapping_add(1)));
                }
            }
            Input::Timer(()) => {
                turn.send(self.neighbour, Call::Ping(self.heard));
                turn.arm((), self.every);
            }
            // Request 0 writes nothing and replies once earlier writes complete.
            Input::Request { id, request: 0 } => {
                turn.fence();
                turn.reply(id, turn.landed);
            }
            Input::WriteFailed(_) => turn.halt(),
            Input::Request { id, request } => {
                turn.save(request);
                turn.reply(id, request);
                turn.note(request);
            }
        }
    }

    fn tear(write: u32, _: &mut Rng) -> Option<u32> {
        Some(write & 0xffff)
    }

    fn corrupt(durable: &mut u32, _: &mut Rng) -> bool {
        *durable ^= 1;
        true
    }

    fn disk_bytes(_: &u32) -> u64 {
        4
    }

    fn message_bytes(_: &Call) -> u64 {
        16
    }

    fn write_bytes(_: &u32) -> u64 {
        4
    }
}
