//! The application's side of the write buffer, which diverts increments to the worker.
//!
//! Messages can be lost, so the client retransmits an increment until it is answered or times out.
//! The worker recognises duplicates, but forgets them in a crash. Each increment therefore names
//! the worker's *epoch*, which is its start time, and the worker accepts only its own epoch.
//!
//! For example, suppose that the worker flushes an increment and crashes, and that its reply is
//! lost. The restarted worker answers the retransmission with its new epoch. The client then
//! reports an unknown outcome, because sending the increment again could add it twice.
//!
//! Invariant: an increment is offered to only one epoch, and so applies at most once.
//!
//! A column migration must know when the increments of its old column have all been written. The
//! client then notes its next ID, and asks the worker until that holds no increment below it.
//!
//! The parent module defines *counter* and *flush*.

use super::BufferSpec;
use super::protocol::{Counter, Event, Increment, Message};
use crate::shape::Operation;
use crate::{
    Call, ClientId, IN_DOUBT_TICKS, Impact, ImpactKind, Notice, Part, PartContext, PartResult,
    Payload, first_request_id,
};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::RetransmissionPolicy;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::{SqlError, SqlState};

/// Polls the worker of a retired buffer.
const RETIREMENT_TIMER: u64 = u64::MAX;
/// Polls the worker after a crash of this node. The other timers have the IDs of increments.
const RECOVERY_TIMER: u64 = u64::MAX - 1;

/// An increment that the worker has not answered yet, with the statement that waits for it.
#[derive(Clone, Debug)]
struct Pending {
    call: Call,
    increment: Rc<Increment>,
    deadline: Time,
    first_sent_at: Time,
    /// The increment was sent more than once.
    is_repeated: bool,
}

/// The latest request to drain the buffer, which covers the increments whose IDs are below `floor`.
#[derive(Clone, Copy, Debug)]
struct Drain {
    barrier: Time,
    floor: u64,
}

/// The columns by which some flushes find their rows, and those that they increment.
#[derive(Clone, Debug, Default)]
struct FlushColumns {
    keys: BTreeSet<String>,
    counters: BTreeSet<String>,
}

impl FlushColumns {
    fn add(&mut self, counter: &Counter) {
        self.keys.extend(counter.key.keys().cloned());
        self.counters.extend(counter.columns.iter().cloned());
    }

    /// Whether these flushes of `table` could fail after `impact`, or give another result.
    fn are_broken_by(&self, impact: &Impact, table: &str, catalog: &Catalog) -> bool {
        let Impact { relation, column, kind, .. } = impact;
        let Some(column) = column else {
            return *kind == ImpactKind::Rename && relation == table && !self.counters.is_empty();
        };
        let table_id = |name| catalog.table(name).map(|table| table.created_at);
        let breaks_key = self.keys.contains(column) && !kind.only_restricts_writes();
        let breaks_counter = self.counters.contains(column) && *kind != ImpactKind::Shift;
        table_id(table) == table_id(relation) && (breaks_key || breaks_counter)
    }
}

/// The buffer's state on the node that runs the workload.
#[derive(Clone, Debug)]
pub(super) struct Client {
    spec: Rc<BufferSpec>,
    worker: NodeId,
    /// The worker's latest known start time, or `None` until its first reply.
    epoch: Option<Time>,
    /// Any increment with a lower ID was sent before this node crashed.
    first_id: u64,
    next_id: u64,
    /// Keyed by the ID of the increment, which is also the token of its retransmission timer.
    pending: BTreeMap<u64, Pending>,
    retransmission: RetransmissionPolicy,
    /// The columns that the flushes of acknowledged increments name.
    needed_columns: FlushColumns,
    drain: Option<Drain>,
    /// The worker holds no increment below this ID, and will accept none.
    drained_below: u64,
    /// The time until which a flush from before the worker's last crash may still commit.
    in_doubt_until: Time,
}

/// The result of an increment that may or may not take effect.
fn unknown_outcome(message: &str) -> PartResult {
    Err(SqlError::new(SqlState::StatementCompletionUnknown, message))
}

impl Client {
    pub(super) fn new(spec: Rc<BufferSpec>, worker: NodeId, cx: &PartContext<'_>) -> Self {
        let next_id = first_request_id(cx.now());
        let longest = cx.config.statement_timeout.scaled(/* percent */ 50);
        Self {
            spec,
            worker,
            epoch: None,
            first_id: next_id,
            next_id,
            pending: BTreeMap::new(),
            retransmission: RetransmissionPolicy::new(
                cx.node(),
                cx.config.retransmit_timeout,
                longest,
            ),
            needed_columns: FlushColumns::default(),
            drain: None,
            drained_below: next_id,
            in_doubt_until: Time::ZERO,
        }
    }

    /// The increment that `call` requests, or `None` if the statement cannot be buffered.
    fn recognize(&self, call: &Call, catalog: &Catalog) -> Option<Rc<Increment>> {
        if !call.is_workload_autocommit() {
            return None;
        }
        let ClientId::Workload(client) = call.session else { return None };
        let shape = call.sql.shape_on(&self.spec.table).filter(|shape| shape.is_point)?;
        let Operation::Increment(terms) = &shape.operation else { return None };
        // An increment of a column in WHERE changes which row the next one selects, so the two
        // cannot be added up.
        if terms.iter().any(|term| shape.equalities.contains_key(&term.column)) {
            return None;
        }
        // The same holds if WHERE names a generated column that may change with the counter. While
        // the table is unknown, the statement goes to the database, whose reply brings the catalog.
        let table = catalog.table(&self.spec.table)?;
        // An increment of a dropped or renamed column must fail, instead of being acknowledged.
        let mut named = terms.iter().map(|term| &term.column).chain(shape.equalities.keys());
        if named.any(|name| name != "rowid" && table.column_position(name).is_none()) {
            return None;
        }
        let mut generated = table.columns.iter().filter(|column| column.generated.is_some());
        let mut incremented = terms.iter().filter_map(|term| table.column_position(&term.column));
        if generated.any(|column| shape.equalities.contains_key(&column.name))
            && incremented.any(|position| table.feeds_generated_column(position))
        {
            return None;
        }
        // Amounts must fit an `i32`, so that the sum of a batch cannot overflow.
        let amounts = terms.iter().map(|term| i32::try_from(term.amount).ok());
        let amounts = amounts.collect::<Option<Vec<i32>>>()?;
        let columns = terms.iter().map(|term| term.column.clone()).collect();
        let counter = Rc::new(Counter { key: shape.equalities.clone(), columns });
        Some(Rc::new(Increment { id: self.next_id, client, counter, amounts }))
    }

    /// Lets the columns be altered once the retired buffer has flushed its last increment.
    fn release_columns(&mut self, cx: &mut PartContext<'_>) {
        let table = cx.catalog.table(&self.spec.table);
        if table.is_none_or(|table| self.poll_drained(&table.name, cx.now(), cx)) {
            self.needed_columns = FlushColumns::default();
        } else {
            cx.set_timer(RETIREMENT_TIMER, cx.config.tick);
        }
    }

    /// Whether the worker may still hold increments whose columns this node has forgotten.
    fn has_forgotten_increments(&self) -> bool {
        self.drained_below < self.first_id
    }

    fn drain_forgotten_increments(&self, cx: &mut PartContext<'_>) {
        if self.has_forgotten_increments() {
            cx.send(self.worker, Message::Drain { epoch: self.epoch, floor: self.first_id });
            cx.set_timer(RECOVERY_TIMER, cx.config.tick);
        }
    }

    /// Sends or retransmits an increment, or gives up on it once its deadline has passed.
    fn transmit(&mut self, id: u64, cx: &mut PartContext<'_>) {
        // The worker may forget the results of all increments before the oldest pending one.
        let floor = self.pending.keys().next().copied().unwrap_or(id);
        let Some(pending) = self.pending.get_mut(&id) else { return };
        let (now, time_left) = (cx.now(), pending.deadline.since(cx.now()));
        if time_left == Duration::ZERO {
            return self.finish(id, unknown_outcome("the write buffer did not respond"), cx);
        }
        let is_first = now == pending.first_sent_at;
        if is_first || self.retransmission.try_retransmit(self.worker, now) {
            pending.is_repeated |= !is_first;
            let add =
                Message::Add { increment: Rc::clone(&pending.increment), epoch: self.epoch, floor };
            cx.send_with(self.worker, add, Admission::NEW_WORK.within(time_left));
        }
        cx.set_timer(id, self.retransmission.timeout(self.worker).min(time_left));
    }

    /// Answers the statement that waits for the increment `id`, unless it has been answered
    /// already.
    fn finish(&mut self, id: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(pending) = self.pending.remove(&id) else { return };
        if result.is_ok() {
            cx.trace(Event::Acknowledged(id));
        }
        cx.cancel_timer(id);
        cx.respond(&pending.call, result);
    }

    /// Handles the pending increments when the worker reports a newer epoch. Those that were sent
    /// without an epoch cannot have been accepted, so they are sent again. Those that were sent to
    /// an earlier epoch may have been flushed, so their outcome is unknown.
    fn on_new_epoch(&mut self, epoch: Time, cx: &mut PartContext<'_>) {
        let previous = self.epoch.replace(epoch);
        if previous.is_some() {
            self.in_doubt_until = cx.now() + cx.config.ticks(IN_DOUBT_TICKS);
        }
        for id in Vec::from_iter(self.pending.keys().copied()) {
            match previous {
                None => self.transmit(id, cx),
                Some(_) => self.finish(id, unknown_outcome("the write buffer restarted"), cx),
            }
        }
    }
}

impl Part for Client {
    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        let Some(increment) = self.recognize(&call, cx.catalog) else { return Some(call) };
        if !self.spec.acks_after_flush {
            // It is too late to refuse a schema change that is under way, so the increment yields.
            let breaks_flush = |impact| {
                let mut columns = FlushColumns::default();
                columns.add(&increment.counter);
                columns.are_broken_by(impact, &self.spec.table, cx.catalog)
            };
            if cx.coming_impacts().any(breaks_flush) {
                return Some(call);
            }
            self.needed_columns.add(&increment.counter);
        }
        // With `ack-after-flush`, the reply is not due until the batch's interval has passed.
        let wait = if self.spec.acks_after_flush { self.spec.interval } else { Duration::ZERO };
        let deadline = cx.now() + wait + cx.config.statement_timeout;
        self.pending.insert(
            self.next_id,
            Pending { call, increment, deadline, first_sent_at: cx.now(), is_repeated: false },
        );
        self.transmit(self.next_id, cx);
        self.next_id += 1;
        None
    }

    fn on_message(&mut self, _: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        self.retransmission.on_answer(self.worker);
        match message.get::<Message>() {
            Some(Message::Done { id, result }) => {
                if let Some(Pending { first_sent_at, is_repeated: false, .. }) =
                    self.pending.get(id)
                {
                    self.retransmission.on_round_trip(self.worker, cx.now().since(*first_sent_at));
                }
                self.finish(*id, result.clone(), cx);
            }
            Some(&Message::Drained { floor }) => self.drained_below = self.drained_below.max(floor),
            Some(&Message::Epoch(epoch)) if self.epoch.is_none_or(|known| epoch > known) => {
                self.on_new_epoch(epoch, cx);
                self.drain_forgotten_increments(cx);
            }
            _ => {}
        }
    }

    fn poll_drained(&mut self, table: &str, barrier: Time, cx: &mut PartContext<'_>) -> bool {
        // The buffer may name a partition, which the catalog resolves to the table that stores it.
        if cx.catalog.table(&self.spec.table).is_none_or(|own| own.name != table) {
            return true;
        }
        self.drain.take_if(|drain| drain.barrier < barrier);
        let floor = self.drain.get_or_insert(Drain { barrier, floor: self.next_id }).floor;
        if self.drained_below >= floor {
            return cx.now() >= self.in_doubt_until;
        }
        // The worker will ignore the increments below the floor, so none may be awaiting an answer.
        if self.pending.range(..floor).next().is_none() {
            cx.send(self.worker, Message::Drain { epoch: self.epoch, floor });
        }
        false
    }

    fn is_broken_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        if self.has_forgotten_increments()
            && !self.spec.acks_after_flush
            && let Some(table) = catalog.table(&self.spec.table)
        {
            let all = BTreeSet::from_iter(table.columns.iter().map(|column| column.name.clone()));
            let assumed = FlushColumns { keys: all.clone(), counters: all };
            return assumed.are_broken_by(impact, &self.spec.table, catalog);
        }
        self.needed_columns.are_broken_by(impact, &self.spec.table, catalog)
    }

    fn on_notice(&mut self, notice: Notice, cx: &mut PartContext<'_>) {
        match notice {
            Notice::Recovered => {
                self.drained_below = 0;
                self.drain_forgotten_increments(cx);
            }
            Notice::Retired => cx.set_timer(RETIREMENT_TIMER, cx.config.tick),
            Notice::Drained => {}
        }
    }

    fn on_timer(&mut self, id: u64, cx: &mut PartContext<'_>) {
        match id {
            RETIREMENT_TIMER => self.release_columns(cx),
            RECOVERY_TIMER => self.drain_forgotten_increments(cx),
            _ => self.transmit(id, cx),
        }
    }
}
