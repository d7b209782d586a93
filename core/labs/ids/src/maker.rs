//! A node that generates IDs at a fixed request rate from its wall clock.
//!
//! Each tick produces one batch and one trace event. The count of issued IDs is persisted before
//! the batch is emitted, so counters survive a crash. As in production generators, the last
//! timestamp is not persisted.

use super::message::{Given, Made, Message, Note, Request, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_base::{Span, Time};
use shardlab_ids::{Backwards, Kind, Maker, Refusal};
use shardlab_runtime::client::{Noted, Reply};

#[derive(Clone, Debug)]
pub struct MakerConfig {
    pub kind: Kind,
    /// One-based.
    pub number: u32,
    /// Requests per second, in millionths.
    pub rate: u64,
    /// Total number of requests.
    pub count: u32,
    /// Entries per index page.
    pub page: u32,
    pub backwards: Backwards,
}

/// Simulated time zero: 2026-01-01 00:00 UTC.
pub const BEGIN: u64 = 1_767_225_600_000;

const TICK: Span = Span::millis(1);

#[derive(Clone, Debug)]
pub struct Making {
    config: Rc<MakerConfig>,
    maker: Maker,
    every: Span,
    /// Requests so far. `fractional_request` carries the remainder, in units of 10^-12 requests.
    asked: u32,
    part: u64,
    /// Deferred requests.
    waiting: u32,
    given: u32,
    last: Option<u128>,
    /// The previous tick's stall, so that only changes are reported.
    trouble: Option<Trouble>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Trouble {
    /// All IDs of the current millisecond are used.
    Exhausted = 0,
    /// The clock went backwards; requests are deferred.
    Waits = 1,
    /// The clock went backwards; requests are rejected.
    Refuses = 2,
    /// The timestamp, worker ID or counter does not fit its bit field.
    NoRoom = 3,
}

impl Making {
    /// Resumes after `issued` IDs.
    fn start(config: &Rc<MakerConfig>, given: u32, turn: &mut Turn<'_, Self>) -> Self {
        let rate = u128::from(config.rate.max(1));
        let every = Span((1_000_000_000_000 / rate).clamp(TICK.0.into(), 1 << 50) as u64);
        let maker = Maker::new(config.kind, u64::from(config.number), config.backwards);
        let making = Self {
            config: config.clone(),
            maker: maker.behind(u64::from(given)),
            every,
            asked: given,
            part: 0,
            waiting: 0,
            given,
            last: None,
            trouble: None,
        };
        making.arm(turn);
        making
    }

    #[must_use]
    pub fn kind(&self) -> Kind {
        self.config.kind
    }

    /// Returns the issued count, the deferred count and the last ID.
    #[must_use]
    pub fn given(&self) -> (u32, u32, Option<u128>) {
        (self.given, self.waiting, self.last)
    }

    #[must_use]
    pub fn trouble(&self) -> Option<Trouble> {
        self.trouble
    }

    fn arm(&self, turn: &mut Turn<'_, Self>) {
        if self.asked < self.config.count || self.waiting > 0 {
            turn.arm(Timer::Next, self.every);
        }
    }

    fn make(&mut self, turn: &mut Turn<'_, Self>) {
        let due = u128::from(self.part) + u128::from(self.config.rate) * u128::from(self.every.0);
        let whole = (due / 1_000_000_000_000)
            .min(u128::from(self.config.count.saturating_sub(self.asked)))
            as u32;
        self.part = (due % 1_000_000_000_000) as u64;
        self.asked += whole;
        let mut made = Made::new(&self.config);
        let (mut left, mut trouble) = (self.waiting + whole, None);
        while left > 0 {
            match self.maker.make(shown(turn.wall), turn.rng) {
                Ok(id) => {
                    made.ids.push(id);
                    left -= 1;
                }
                Err(Refusal::Wait(until)) => {
                    let soon = until <= shown(turn.wall) + 1;
                    trouble = Some(if soon { Trouble::Exhausted } else { Trouble::Waits });
                    // Count each deferred request only once.
                    made.waits = left - self.waiting.min(left);
                    break;
                }
                Err(refusal) => {
                    trouble = Some(match refusal {
                        Refusal::ClockBack(_) => Trouble::Refuses,
                        _ => Trouble::NoRoom,
                    });
                    made.refused = left;
                    left = 0;
                }
            }
        }
        self.waiting = left;
        self.given += made.ids.len() as u32;
        self.last = made.ids.last().copied().or(self.last);
        if let Some(trouble) = trouble.filter(|_| trouble != self.trouble) {
            turn.note(Note::Trouble(trouble));
        }
        self.trouble = trouble;
        if !made.is_empty() {
            if !made.ids.is_empty() {
                turn.save(Given(self.given));
            }
            turn.note(Note::Made(Rc::new(made)));
        }
    }
}

impl Machine for Making {
    type Config = Rc<MakerConfig>;
    /// The number of IDs issued.
    type Durable = u32;
    type Write = Given;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Rc<MakerConfig>, given: &u32, turn: &mut Turn<'_, Self>) -> Self {
        Self::start(config, *given, turn)
    }

    fn settle(durable: &mut u32, Given(given): Given) {
        *durable = given;
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Timer(Timer::Next) => {
                // Set the timer first: effects after a write wait until it is durable.
                self.arm(turn);
                self.make(turn);
            }
            Input::WriteFailed(_) => turn.halt(),
            Input::Request { request, .. } => match request {},
            Input::Message { message, .. } => match message {},
        }
    }

    fn tear(_: Given, _: &mut Rng) -> Option<Given> {
        None
    }

    fn corrupt(_: &mut u32, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(_: &u32) -> u64 {
        0
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    fn write_bytes(_: &Given) -> u64 {
        8
    }
}

#[must_use]
pub fn shown(now: Time) -> u64 {
    BEGIN.saturating_add(now.0 / 1_000)
}

impl Made {
    fn new(config: &MakerConfig) -> Self {
        let MakerConfig { kind, number, page, .. } = *config;
        Self { kind, number, page, ids: Vec::new(), refused: 0, waits: 0 }
    }

    fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.refused == 0 && self.waits == 0
    }
}
