//! The state machine of a token ring node.

use super::{Message, Note, Request, Timer};
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_base::{NodeId, Rng, Span};
use shardlab_runtime::client::{Noted, Reply};
use shardlab_runtime::lab::{Errand, Reads};

#[derive(Clone, Copy, Debug)]
pub struct Config {
    pub next: NodeId,
    pub every: Span,
    pub first: bool,
    /// Enables the planted bug `DoubleToken`.
    pub doubles: bool,
}

/// Node state, persisted in a single atomic write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Held {
    /// Sequence number of the last pass accepted.
    pub last: u64,
    pub has: bool,
    /// Set once the node has held the token or was wiped, so that a restart creates no new token.
    pub ran: bool,
}

#[derive(Clone, Debug)]
pub struct Process {
    config: Config,
    held: Held,
}

impl Process {
    #[must_use]
    pub fn has_token(&self) -> bool {
        self.held.has
    }

    fn take(&mut self, number: u64, turn: &mut Turn<'_, Self>) {
        self.held = Held { last: number, has: true, ran: true };
        turn.arm(Timer::Pass, self.config.every);
        turn.save(self.held);
        turn.note(Note::Took(number));
    }

    fn pass(&mut self, turn: &mut Turn<'_, Self>) {
        match self.config.doubles {
            true => turn.arm(Timer::Pass, self.config.every),
            false => self.held.has = false,
        }
        turn.save(self.held);
        turn.note(Note::Passed(self.config.next));
        turn.send(self.config.next, Message::Token(self.held.last + 1));
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = Held;
    type Write = Held;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Config, held: &Held, turn: &mut Turn<'_, Self>) -> Self {
        let mut node = Self { config: *config, held: *held };
        if held.has {
            turn.arm(Timer::Pass, config.every);
        } else if config.first && !held.ran {
            node.take(1, turn);
        }
        node
    }

    fn settle(durable: &mut Held, write: Held) {
        *durable = write;
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Message { message: Message::Token(number), .. } if number > self.held.last => {
                self.take(number, turn);
            }
            // Duplicate delivery.
            Input::Message { .. } => {}
            Input::Timer(Timer::Pass) => self.pass(turn),
            Input::Request { request: Request::Hold(span), .. } => {
                if self.held.has {
                    turn.arm(Timer::Pass, span);
                }
            }
            Input::WriteFailed(_) => turn.halt(),
        }
    }

    fn tear(_: Held, _: &mut Rng) -> Option<Held> {
        None
    }

    fn wiped_disk(_: &Self::Config) -> Held {
        Held { ran: true, ..Held::default() }
    }

    fn corrupt(_: &mut Held, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(_: &Held) -> u64 {
        16
    }

    fn message_bytes(_: &Message) -> u64 {
        16
    }

    fn write_bytes(_: &Held) -> u64 {
        16
    }
}

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match message {
            Message::Token(_) => Errand::Other,
        }
    }
}
