//! The write buffer itself, which collects increments in a worker's memory and flushes their sums.
//!
//! The first increment of a counter opens a batch and starts a timer, and later ones join that
//! batch. When the timer fires, the counter is due. Its flush begins as soon as a connection is
//! free and the counter's previous flush has ended. For example, with `flush 100ms`, increments at
//! 0, 30 and 90 ms are written together at 100 ms, and one at 110 ms opens the next batch.
//!
//! A flush that failed with a transient error and had no effect returns its increments to the
//! buffer. One with an unknown outcome is abandoned, because repeating it could add the sum twice.
//!
//! Invariant: each counter has at most one flush in flight.
//!
//! The parent module defines *counter*, *batch* and *flush*, and `client` explains the *epoch*.

use super::BufferSpec;
use super::protocol::{Counter, Event, FlushOutcome, Increment, Message, sum};
use crate::bugs::PartBug;
use crate::shape::{identifier, predicate};
use crate::{IN_DOUBT_TICKS, Part, PartContext, PartResult, Payload};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sql::{Reply, SqlError, SqlState};

/// Limits the worker's database connections.
const MAX_CONCURRENT_FLUSHES: usize = 32;

/// The worker's answer to an increment.
#[derive(Clone, Debug)]
enum Answer {
    /// The client waits for the result of the flush.
    AwaitsFlush,
    /// The result that was sent, which a retransmission gets again.
    Sent(PartResult),
}

/// The buffer's state on its worker. All of it is lost in a crash.
#[derive(Clone, Debug)]
pub(super) struct Worker {
    spec: Rc<BufferSpec>,
    /// The time at which this state was created. Increments that name another epoch are not
    /// accepted.
    epoch: Time,
    /// The increments that have arrived, by their IDs from `floor` on.
    answers: BTreeMap<u64, Answer>,
    /// The client waits for no ID below this one, so late duplicates of those are ignored.
    floor: u64,
    /// The open batch of each counter. Each of these counters is in either `timers` or `due`.
    waiting: BTreeMap<Rc<Counter>, Vec<Rc<Increment>>>,
    /// The counters whose interval is still running, by timer token.
    timers: BTreeMap<u64, Rc<Counter>>,
    /// The counters whose interval has ended, oldest first.
    due: VecDeque<Rc<Counter>>,
    /// The batches being written, by the ID of their first increment. None of them is empty.
    flushing: BTreeMap<u64, Vec<Rc<Increment>>>,
    /// The number of increments in `waiting` and `flushing`.
    unflushed: usize,
    /// The time until which an abandoned flush may still commit.
    in_doubt_until: Time,
}

impl Worker {
    pub(super) fn new(spec: Rc<BufferSpec>, epoch: Time) -> Self {
        Self {
            spec,
            epoch,
            answers: BTreeMap::new(),
            floor: 0,
            waiting: BTreeMap::new(),
            timers: BTreeMap::new(),
            due: VecDeque::new(),
            flushing: BTreeMap::new(),
            unflushed: 0,
            in_doubt_until: Time::ZERO,
        }
    }

    /// Buffers a new increment, or rejects it if the buffer is full.
    fn accept(&mut self, increment: &Rc<Increment>, cx: &mut PartContext<'_>) {
        self.answers.insert(increment.id, Answer::AwaitsFlush);
        if self.unflushed >= self.spec.capacity {
            let error = SqlError::new(SqlState::OutOfMemory, "the write buffer is full");
            return self.resolve(increment.id, &Err(error), cx);
        }
        cx.trace(Event::Accepted(Rc::clone(increment)));
        self.enqueue(increment, cx);
        if !self.spec.acks_after_flush {
            let reply = Reply { command_tag: "UPDATE 1".into(), ..Reply::default() };
            self.resolve(increment.id, &Ok(reply), cx);
        }
    }

    /// Adds an increment to the open batch of its counter. The first one starts the batch's timer.
    fn enqueue(&mut self, increment: &Rc<Increment>, cx: &mut PartContext<'_>) {
        let batch = self.waiting.entry(Rc::clone(&increment.counter)).or_default();
        if batch.is_empty() {
            self.timers.insert(increment.id, Rc::clone(&increment.counter));
            cx.set_timer(increment.id, self.spec.interval);
        }
        batch.push(Rc::clone(increment));
        self.unflushed += 1;
    }

    /// Answers the client, unless it has been answered or has given up.
    fn resolve(&mut self, id: u64, result: &PartResult, cx: &mut PartContext<'_>) {
        if let Some(Answer::AwaitsFlush) = self.answers.get(&id) {
            self.answers.insert(id, Answer::Sent(result.clone()));
            cx.send(cx.config.clients, Message::Done { id, result: result.clone() });
        }
    }

    /// Whether an increment whose ID is below `floor` may yet reach the database.
    fn may_write_below(&self, floor: u64, now: Time) -> bool {
        let mut unflushed = self.waiting.values().chain(self.flushing.values()).flatten();
        now < self.in_doubt_until || unflushed.any(|increment| increment.id < floor)
    }

    fn is_flushing(&self, counter: &Counter) -> bool {
        self.flushing.values().any(|batch| *batch[0].counter == *counter)
    }

    /// Starts as many due flushes as the limit allows, skipping counters with a flush in flight.
    fn flush_due(&mut self, cx: &mut PartContext<'_>) {
        while self.flushing.len() < MAX_CONCURRENT_FLUSHES
            && let Some(position) = self.due.iter().position(|counter| !self.is_flushing(counter))
            && let Some(counter) = self.due.remove(position)
        {
            // Only the planted bug `ClearBufferAfterFlush` leaves a due counter without a batch.
            let Some(batch) = self.waiting.remove(&counter) else { continue };
            cx.query(update_statement(&self.spec.table, &counter, &batch), batch[0].id);
            cx.trace(Event::Flushing(counter));
            self.flushing.insert(batch[0].id, batch);
        }
    }
}

/// The flush of a batch, such as `update posts set likes = likes + 50 where id = 1`.
fn update_statement(table: &str, counter: &Counter, batch: &[Rc<Increment>]) -> String {
    let mut terms = Vec::new();
    for (index, name) in counter.columns.iter().enumerate() {
        let column = identifier(name);
        terms.push(format!("{column} = {column} + {}", sum(batch, index)));
    }
    format!(
        "update {} set {} where {}",
        identifier(table),
        terms.join(", "),
        predicate(&counter.key)
    )
}

impl Part for Worker {
    fn on_message(&mut self, from: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        let Some(message) = message.get::<Message>() else { return };
        let (Message::Add { epoch, floor, .. } | Message::Drain { epoch, floor }) = message else {
            return;
        };
        if *epoch != Some(self.epoch) {
            return cx.send(from, Message::Epoch(self.epoch));
        }
        // Forget the results for which the client no longer waits.
        self.floor = self.floor.max(*floor);
        self.answers = self.answers.split_off(&self.floor);
        let Message::Add { increment, .. } = message else {
            if !self.may_write_below(*floor, cx.now()) {
                cx.send(from, Message::Drained { floor: *floor });
            }
            return;
        };
        match self.answers.get(&increment.id).cloned() {
            // A retransmission of an increment that has been answered.
            Some(Answer::Sent(result)) => cx.send(from, Message::Done { id: increment.id, result }),
            // A retransmission of an increment that still waits for its flush.
            Some(Answer::AwaitsFlush) => {}
            // A late duplicate of an increment whose result has been forgotten.
            None if increment.id < self.floor => {}
            None => self.accept(increment, cx),
        }
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        self.due.extend(self.timers.remove(&token));
        self.flush_due(cx);
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(batch) = self.flushing.remove(&token) else { return };
        self.unflushed -= batch.len();
        cx.trace(Event::Flushed(Rc::clone(&batch[0].counter), result.clone()));
        if FlushOutcome::of(&result) == FlushOutcome::Unknown {
            self.in_doubt_until = cx.now() + cx.config.ticks(IN_DOUBT_TICKS);
        }
        // The planted bug discards the increments that arrived during the flush.
        if cx.config.has_bug(PartBug::ClearBufferAfterFlush) {
            self.waiting.remove(&batch[0].counter);
        }
        if FlushOutcome::of(&result) == FlushOutcome::Retryable {
            batch.iter().for_each(|increment| self.enqueue(increment, cx));
        } else {
            batch.iter().for_each(|increment| self.resolve(increment.id, &result, cx));
            if let Err(error) = result {
                cx.report_error(format!("buffer {} abandoned a flush: {error}", self.spec.table));
            }
        }
        self.flush_due(cx);
    }
}
