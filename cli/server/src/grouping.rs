//! Groups the calls of one session into transactions, for the report and for `shardlab record`.
//!
//! Normally these are the server's transactions. But a test framework wraps each test in a block
//! that it rolls back, the *wrapper*, and turns the application's transactions into savepoints. The
//! whole test would then look like one transaction that writes to many shards.
//!
//! `TransactionMode::Savepoints` undoes that wrapping. For example, `BEGIN; a; SAVEPOINT s; b; c;
//! RELEASE s; d; ROLLBACK` has three transactions: `a`, `b` with `c`, and `d`. Outside a test, the
//! application would have run `a` and `d` in autocommit mode.
//!
//! A suite may also have tests that are not wrapped, and a real transaction may have savepoints of
//! its own. Only the end of a block tells the two apart, because a wrapper never commits. The calls
//! of a block are therefore held back. If the client asks to commit, they form one transaction, and
//! otherwise they are split as above.
//!
//! ROLLBACK TO is ambiguous in a similar way, because the savepoint still exists afterwards. Django
//! releases it at once. Rails and SQLAlchemy *abandon* it, and go on with the test. Other clients
//! *retry* their work within it. The savepoint is therefore taken to be abandoned until the client
//! names it again, in RELEASE or in another ROLLBACK TO. The calls since the rollback are then
//! moved into it. For example, after `SAVEPOINT s; a; ROLLBACK TO s; b; c`, the calls `b` and `c`
//! are two transactions. If `RELEASE s` follows, they become one.

use std::collections::VecDeque;
use std::mem::take;
use std::num::NonZeroUsize;

/// The limit on the memory of a block's calls. Beyond it, the oldest calls are passed on without
/// waiting for the end of the block, which is taken to be a test's wrapper.
const MAX_HELD_BYTES: usize = 1 << 20;
/// The limit on the savepoints that are remembered. Abandoned ones accumulate in a long block.
const MAX_SAVEPOINTS: usize = 1_000;
/// PostgreSQL truncates longer names.
const MAX_NAME_LENGTH: usize = 63;

/// The definition of a transaction in a report or a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionMode {
    /// A transaction is what the server commits or rolls back as a whole.
    Server,
    /// Within a block that does not commit, a transaction is a savepoint at this depth, or a call
    /// that is in no such savepoint. The outermost savepoint has depth 1.
    Savepoints { depth: NonZeroUsize },
}

impl TransactionMode {
    /// Whether a point within this many savepoints of a wrapper is outside the application's
    /// transactions.
    fn is_outside_transaction(self, open_savepoints: usize) -> bool {
        matches!(self, Self::Savepoints { depth } if open_savepoints < depth.get())
    }
}

/// The receiver of a session's calls, once it is known which of them form a transaction.
pub trait TransactionSink {
    /// One execution of a statement.
    type Call;

    /// Adds a call to the current transaction.
    fn add_call(&mut self, call: Self::Call);

    /// Ends the current transaction, which has at least one call.
    fn end_transaction(&mut self);

    /// Notes that calls which were passed on as separate transactions may belong to one. This
    /// happens only in a block that has exceeded a limit on its memory.
    fn note_split_transaction(&mut self);
}

struct Savepoint {
    name: String,
    /// If the savepoint seems abandoned, the number of calls in the block before its rollback.
    abandoned_at: Option<usize>,
}

/// A call that the sink has yet to receive.
struct HeldCall<C> {
    call: C,
    bytes: usize,
    /// The number of savepoints that enclose both this call and the next one. A wrapper is split
    /// between the two if this is less than the depth of the application's savepoints.
    shared_depth: usize,
}

/// The state of an open block.
struct Block<C> {
    /// The open savepoints, with the outermost first.
    savepoints: Vec<Savepoint>,
    /// Whether a savepoint is missing because of `MAX_SAVEPOINTS`.
    has_forgotten_savepoint: bool,
    held: VecDeque<HeldCall<C>>,
    held_bytes: usize,
    /// The number of calls that were passed on early because of `MAX_HELD_BYTES`.
    passed_calls: usize,
}

impl<C> Block<C> {
    fn new() -> Self {
        Self {
            savepoints: Vec::new(),
            has_forgotten_savepoint: false,
            held: VecDeque::new(),
            held_bytes: 0,
            passed_calls: 0,
        }
    }

    /// The number of open savepoints, without those that seem abandoned.
    fn depth(&self) -> usize {
        self.savepoints.iter().filter(|savepoint| savepoint.abandoned_at.is_none()).count()
    }

    fn hold(&mut self, call: C, bytes: usize) {
        self.held_bytes += bytes;
        self.held.push_back(HeldCall { call, bytes, shared_depth: self.depth() });
    }

    /// Removes the oldest call if the block holds too much. The latest call always stays, because
    /// its `shared_depth` depends on the statements up to the next one.
    fn take_excess_call(&mut self) -> Option<HeldCall<C>> {
        if self.held_bytes <= MAX_HELD_BYTES || self.held.len() == 1 {
            return None;
        }
        let oldest = self.held.pop_front()?;
        self.held_bytes -= oldest.bytes;
        self.passed_calls += 1;
        Some(oldest)
    }

    /// Adds a savepoint. If there is no room, the oldest abandoned one is forgotten, or failing
    /// that, the new one.
    fn open(&mut self, savepoint: Savepoint) {
        self.savepoints.push(savepoint);
        if self.savepoints.len() > MAX_SAVEPOINTS {
            let abandoned = self.savepoints.iter().position(|open| open.abandoned_at.is_some());
            self.savepoints.remove(abandoned.unwrap_or(MAX_SAVEPOINTS));
            self.has_forgotten_savepoint = true;
        }
    }

    /// Removes the innermost savepoint with this name, and all those within it. If it seemed
    /// abandoned, the calls since its rollback were a retry, and are moved into it.
    fn close(&mut self, name: &str) -> Option<Savepoint> {
        let name = truncate(name);
        let position = self.savepoints.iter().rposition(|savepoint| savepoint.name == name)?;
        let savepoint = self.savepoints.drain(position..).next()?;
        if let Some(first_call) = savepoint.abandoned_at {
            let retried = self.held.iter_mut().skip(first_call.saturating_sub(self.passed_calls));
            retried.for_each(|held| held.shared_depth += 1);
        }
        // The next call will be outside the savepoint, or in another attempt within it.
        let depth = self.depth();
        if let Some(latest) = self.held.back_mut() {
            latest.shared_depth = latest.shared_depth.min(depth);
        }
        Some(savepoint)
    }
}

/// The grouping of one session. Its owner reports each call and each step of transaction control.
pub struct Transactions<S: TransactionSink> {
    /// May be changed between blocks.
    pub mode: TransactionMode,
    /// Always `None` in `TransactionMode::Server`, where a block needs no state.
    block: Option<Block<S::Call>>,
    /// Whether the sink has received a call since the end of its last transaction.
    has_calls: bool,
    pub sink: S,
}

impl<S: TransactionSink> Transactions<S> {
    #[must_use]
    pub fn new(mode: TransactionMode, sink: S) -> Self {
        Self { mode, block: None, has_calls: false, sink }
    }

    /// Adds a call that holds about `bytes` of memory.
    pub fn add_call(&mut self, call: S::Call, bytes: usize) {
        let Some(block) = &mut self.block else { return self.emit(call) };
        block.hold(call, bytes);
        while let Some(oldest) = self.block.as_mut().and_then(Block::take_excess_call) {
            self.emit_held(oldest, /* is_wrapper */ true);
        }
    }

    /// Notes that a block is open. As on the server, this has no effect within a block.
    pub fn begin(&mut self) {
        if self.mode != TransactionMode::Server {
            self.block.get_or_insert_with(Block::new);
        }
    }

    /// Notes the end of the server's transaction, if there is one. With `is_commit`, the held calls
    /// form one transaction. Otherwise the block is taken for a wrapper, and is split.
    pub fn end(&mut self, is_commit: bool) {
        let block = self.block.take().unwrap_or_else(Block::new);
        if is_commit && block.passed_calls > 0 {
            self.sink.note_split_transaction();
        }
        for held in block.held {
            self.emit_held(held, /* is_wrapper */ !is_commit);
        }
        self.close_transaction();
    }

    /// Notes a SAVEPOINT.
    pub fn open_savepoint(&mut self, name: &str) {
        if let Some(block) = &mut self.block {
            block.open(Savepoint { name: truncate(name), abandoned_at: None });
        }
    }

    /// Notes a RELEASE, which removes the savepoint and all those within it.
    pub fn release(&mut self, name: &str) {
        let Some(block) = &mut self.block else { return };
        let may_be_split = match block.close(name) {
            // The first calls of a long retry have been passed on as if they were outside it.
            Some(Savepoint { abandoned_at: Some(first_call), .. }) => {
                first_call < block.passed_calls && self.mode.is_outside_transaction(block.depth())
            }
            Some(_) => false,
            None => block.has_forgotten_savepoint,
        };
        if may_be_split {
            self.sink.note_split_transaction();
        }
    }

    /// Notes a ROLLBACK TO, which ends an attempt as RELEASE does, but keeps the savepoint.
    pub fn roll_back_to(&mut self, name: &str) {
        self.release(name);
        if let Some(block) = &mut self.block {
            let abandoned_at = Some(block.passed_calls + block.held.len());
            block.open(Savepoint { name: truncate(name), abandoned_at });
        }
    }

    fn emit_held(&mut self, held: HeldCall<S::Call>, is_wrapper: bool) {
        self.emit(held.call);
        if is_wrapper && self.mode.is_outside_transaction(held.shared_depth) {
            self.close_transaction();
        }
    }

    fn emit(&mut self, call: S::Call) {
        self.sink.add_call(call);
        self.has_calls = true;
    }

    fn close_transaction(&mut self) {
        if take(&mut self.has_calls) {
            self.sink.end_transaction();
        }
    }
}

fn truncate(name: &str) -> String {
    name.chars().take(MAX_NAME_LENGTH).collect()
}
