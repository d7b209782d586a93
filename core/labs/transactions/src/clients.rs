//! Closed-loop workload clients. Each runs one transaction at a time, one statement per round trip.
//!
//! An aborted or timed-out attempt is retried after exponential backoff with full jitter, so that
//! conflicting clients are unlikely to collide again.

use super::Process;
use super::load::{Deal, INSERTS_MAX, Load};
use super::message::{Ask, Asked, End, Heard, Met, Note, Said, Timer, Tried};
use alloc::format;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span, Time};
use shardlab_isolation::Change;
use shardlab_runtime::client::Verb;
use shardlab_runtime::client::workload::Keys;

#[derive(Clone, Debug)]
pub struct Config {
    pub databases: Rc<[NodeId]>,
    pub load: Load,
    pub rows: Rc<[Arc<str>]>,
}

const TIMEOUT: Span = Span::seconds(1);
/// Retry delay while no leader is known.
const PAUSE: Span = Span::millis(50);
const START: u64 = 2_000;
/// Exclusive upper bound of a transfer amount.
const AMOUNTS: u64 = 10;
const SCAN_MAX: u64 = 100;

#[derive(Clone, Debug, Default)]
struct Client {
    /// Attempt ID, increasing across transactions.
    turn: u32,
    /// Statements answered in this attempt.
    step: u32,
    tries: u32,
    /// Start of the first attempt.
    began: Time,
    rows: [usize; 2],
    deal: Deal,
    /// Transfer amount or scan length.
    amount: i64,
    seen: [i64; 2],
    waits: bool,
}

impl Client {
    fn commits(&self) -> bool {
        self.step + 1 == self.deal.steps()
    }
}

#[derive(Clone, Debug)]
pub struct Clients {
    config: Rc<Config>,
    keys: Keys,
    all: Vec<Client>,
    /// Index of the presumed leader in `databases`.
    to: usize,
    heard: Time,
    /// Number of row names consumed by inserts.
    inserted: usize,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Clients {
    pub(super) fn boot(config: &Rc<Config>, turn: Out<'_, '_>) -> Self {
        let Load { clients, choice, .. } = config.load;
        let keys = Keys::new("", config.rows.len() as u32, choice);
        // Derive attempt IDs from the clock so that they keep increasing across restarts.
        let first = (turn.now.0 >> 8) as u32;
        for client in 0..clients {
            let after = Span(turn.rng.below(START));
            turn.arm(Timer::Next(client), after);
        }
        let all = (0..clients).map(|_| Client { turn: first, ..Client::default() }).collect();
        Self { config: config.clone(), keys, all, to: 0, heard: turn.now, inserted: 0 }
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.all.iter().filter(|client| client.waits).count()
    }

    pub(super) fn ring(&mut self, timer: Timer, turn: Out<'_, '_>) {
        match timer {
            Timer::Next(number) => self.begin(number, turn),
            Timer::Again(number) => self.send(number, turn),
            Timer::Timeout(number) => {
                // Switch nodes only if no client got a response. A single timeout may be a lost
                // message or a lock wait.
                if turn.now.since(self.heard) >= TIMEOUT {
                    self.to = (self.to + 1) % self.config.databases.len().max(1);
                }
                self.end(number, End::Silent, Met::default(), turn);
            }
            Timer::Raft(_) | Timer::Type => {}
        }
    }

    /// Starts a random transaction.
    fn begin(&mut self, number: u32, turn: Out<'_, '_>) {
        let Load { deal, other, .. } = self.config.load;
        let deal = other.filter(|(_, share)| turn.rng.chance(*share)).map_or(deal, |(it, _)| it);
        let mut draw =
            || self.keys.draw(Verb::Get, turn.rng, self.inserted as u64, (0, 1)) as usize;
        let from = draw();
        let mut to = draw();
        if to == from {
            to = (from + 1) % self.config.rows.len().max(1);
        }
        let most = if deal == Deal::Scan { SCAN_MAX } else { AMOUNTS - 1 };
        let amount = 1 + turn.rng.below(most) as i64;
        if let Some(client) = self.all.get_mut(number as usize) {
            let (began, turn) = (turn.now, client.turn.wrapping_add(1));
            *client = Client { turn, began, rows: [from, to], deal, amount, ..Client::default() };
        }
        self.send(number, turn);
    }

    /// Sends the client's next statement.
    fn send(&mut self, number: u32, turn: Out<'_, '_>) {
        let Some(client) = self.all.get_mut(number as usize) else { return };
        let (rows, locks) = (&self.config.rows, self.config.load.locks);
        if (client.deal, client.step) == (Deal::Insert, 0) {
            // Use a fresh name for each attempt, as the previous one may exist by now.
            (client.deal, client.rows[0]) = match self.inserted < INSERTS_MAX {
                true => (Deal::Insert, rows.len() + self.inserted),
                false => (Deal::Add, 0),
            };
            self.inserted += usize::from(client.deal == Deal::Insert);
        }
        let row = |at: usize| {
            let at = client.rows[at];
            rows.get(at).cloned().unwrap_or_else(|| format!("r{}", at + 1).into())
        };
        let read = |at: usize| Ask::Read(row(at), locks);
        let write = |at: usize, change| Ask::Write(row(at), change);
        let ask = match (client.deal, client.step) {
            (Deal::Scan, 0) => Ask::Scan(row(0), client.amount as u32),
            (Deal::Least, 0) => Ask::Least,
            (Deal::Insert, 0) => Ask::Insert(row(0), 1),
            (Deal::Add, 0) => write(0, Change::By(1)),
            (Deal::Increment | Deal::Transfer | Deal::Read, 0) => read(0),
            (Deal::Increment, 1) => write(0, Change::To(client.seen[0] + 1)),
            (Deal::Transfer, 1) => read(1),
            (Deal::Transfer, 2) => write(0, Change::To(client.seen[0] - client.amount)),
            // A transfer from a row to itself restores the balance.
            (Deal::Transfer, 3) if client.rows[0] == client.rows[1] => {
                write(1, Change::To(client.seen[0]))
            }
            (Deal::Transfer, 3) => write(1, Change::To(client.seen[1] + client.amount)),
            (Deal::Add | Deal::Increment | Deal::Insert, _) => Ask::Commit(1),
            (Deal::Transfer | Deal::Read | Deal::Scan | Deal::Least, _) => Ask::Commit(0),
        };
        client.waits = true;
        let (tried, step) = (client.turn, client.step);
        turn.arm(Timer::Timeout(number), TIMEOUT);
        if let Some(to) = self.config.databases.get(self.to) {
            turn.send(*to, Asked { client: number, turn: tried, step, ask }.into());
        }
    }

    pub(super) fn hear(&mut self, heard: &Heard, turn: Out<'_, '_>) {
        let Heard { client: number, turn: tried, step, said, ref why } = *heard;
        let Some(client) = self.all.get_mut(number as usize) else { return };
        self.heard = turn.now;
        if !client.waits || (client.turn, client.step) != (tried, step) {
            return;
        }
        match said {
            Said::Row(value) => {
                client.seen[client.step.min(1) as usize] = value.unwrap_or_default();
                client.step += 1;
                self.send(number, turn);
            }
            Said::Done => {
                client.step += 1;
                self.send(number, turn);
            }
            Said::Ended(end) => self.end(number, end, why.clone(), turn),
            Said::Elsewhere(leader) => self.elsewhere(number, leader, turn),
        }
    }

    /// A leader change loses the transaction. A redirected commit has an unknown outcome, since a
    /// duplicate may have succeeded.
    fn elsewhere(&mut self, number: u32, leader: Option<NodeId>, turn: Out<'_, '_>) {
        let databases = &self.config.databases;
        let place = leader.and_then(|it| databases.iter().position(|at| *at == it));
        self.to = place.unwrap_or((self.to + 1) % databases.len().max(1));
        if self.all[number as usize].step == 0 {
            // No transaction has begun, so this is not an abort. Without a leader, wait for the
            // election.
            return turn
                .arm(Timer::Again(number), if place.is_some() { Span::ZERO } else { PAUSE });
        }
        let asked_all = self.all[number as usize].commits();
        self.end(number, if asked_all { End::Silent } else { End::Refused }, Met::default(), turn);
        if place.is_none() && !asked_all {
            turn.arm(Timer::Again(number), PAUSE);
        }
    }

    /// Ends an attempt and schedules a retry or the next transaction.
    fn end(&mut self, number: u32, end: End, why: Met, turn: Out<'_, '_>) {
        let Some(client) = self.all.get_mut(number as usize) else { return };
        turn.disarm(Timer::Timeout(number));
        client.waits = false;
        let took = turn.now.since(client.began);
        let (steps, again) = (client.step + 1, client.tries > 0);
        let end = if end == End::Silent && client.commits() { End::Unknown } else { end };
        turn.note(Note::Tried(Tried { client: number, took, steps, again, end, why }.into()));
        // Never retry a commit with an unknown outcome: it could apply twice.
        if matches!(end, End::Committed | End::Unknown) {
            turn.arm(Timer::Next(number), Span::ZERO);
            return;
        }
        let (low, high) = self.config.load.backoff;
        let bound = (low.0 << client.tries.min(20)).min(high.0);
        client.tries += 1;
        client.turn = client.turn.wrapping_add(1);
        client.step = 0;
        let pause = Span(turn.rng.below(bound + 1));
        turn.arm(Timer::Again(number), pause);
    }
}
