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

use std::mem::take;
use std::num::NonZeroUsize;

/// The limit on the memory of a block's calls. A larger block is taken to be a test's wrapper, so
/// that its calls can be passed on without waiting for its end.
const MAX_HELD_BYTES: usize = 1 << 20;
/// Deeper savepoints are ignored. They cannot begin a transaction of the application.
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

/// The receiver of a session's calls, once it is known which of them form a transaction.
pub trait TransactionSink {
    /// One execution of a statement.
    type Call;

    /// Adds a call to the current transaction.
    fn add_call(&mut self, call: Self::Call);

    /// Ends the current transaction, which has at least one call.
    fn end_transaction(&mut self);

    /// Notes the commit of a block that was too long to hold back, and has been passed on in parts.
    fn note_split_commit(&mut self);
}

struct Savepoint {
    name: String,
    /// A savepoint still exists after ROLLBACK TO. Django then releases it, but Rails and
    /// SQLAlchemy just leave it behind, so it no longer counts towards the depth.
    is_rolled_back: bool,
}

/// A part of a block that the sink has yet to receive.
enum Held<C> {
    Call(C),
    /// A transaction ends here if the block is a wrapper.
    Boundary,
}

/// The state of an open block.
struct Block<C> {
    /// The open savepoints, with the outermost first. Invariant: only the last can be marked as
    /// rolled back.
    savepoints: Vec<Savepoint>,
    held: Vec<Held<C>>,
    /// The size of all calls so far, including those that are no longer held.
    call_bytes: usize,
}

impl<C> Block<C> {
    fn new() -> Self {
        Self { savepoints: Vec::new(), held: Vec::new(), call_bytes: 0 }
    }

    /// Whether the block is too long to hold back, and so is taken to be a wrapper.
    fn has_overflowed(&self) -> bool {
        self.call_bytes > MAX_HELD_BYTES
    }

    fn depth(&self) -> usize {
        self.savepoints.iter().filter(|savepoint| !savepoint.is_rolled_back).count()
    }

    /// The position of the innermost savepoint with this name.
    fn find(&self, name: &str) -> Option<usize> {
        let name = truncate(name);
        self.savepoints.iter().rposition(|savepoint| savepoint.name == name)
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
        block.call_bytes = block.call_bytes.saturating_add(bytes);
        block.held.push(Held::Call(call));
        self.mark_boundary();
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
        if is_commit && block.has_overflowed() {
            self.sink.note_split_commit();
        }
        self.emit_held(block.held, /* is_wrapper */ !is_commit);
        self.close_transaction();
    }

    /// Notes a SAVEPOINT. If the innermost savepoint has been rolled back, it is taken to be
    /// abandoned, and the new one replaces it.
    pub fn open_savepoint(&mut self, name: &str) {
        let Some(Block { savepoints, .. }) = &mut self.block else { return };
        savepoints.pop_if(|last| last.is_rolled_back);
        if savepoints.len() < MAX_SAVEPOINTS {
            savepoints.push(Savepoint { name: truncate(name), is_rolled_back: false });
        }
    }

    /// Notes a RELEASE, which removes the savepoint and all those within it.
    pub fn release(&mut self, name: &str) {
        let Some(block) = &mut self.block else { return };
        let Some(position) = block.find(name) else { return };
        block.savepoints.truncate(position);
        self.mark_boundary();
    }

    /// Notes a ROLLBACK TO, which keeps the savepoint but removes all those within it.
    pub fn roll_back_to(&mut self, name: &str) {
        let Some(block) = &mut self.block else { return };
        let Some(position) = block.find(name) else { return };
        block.savepoints.truncate(position + 1);
        block.savepoints[position].is_rolled_back = true;
        self.mark_boundary();
    }

    /// Notes that a transaction of a wrapped application would end here, unless its savepoint is
    /// still open. A block that has overflowed passes on its calls at once.
    fn mark_boundary(&mut self) {
        let (Some(block), TransactionMode::Savepoints { depth }) = (&mut self.block, self.mode)
        else {
            return;
        };
        if block.depth() < depth.get() && !matches!(block.held.last(), Some(Held::Boundary)) {
            block.held.push(Held::Boundary);
        }
        if block.has_overflowed() {
            let held = take(&mut block.held);
            self.emit_held(held, /* is_wrapper */ true);
        }
    }

    fn emit_held(&mut self, held: Vec<Held<S::Call>>, is_wrapper: bool) {
        for part in held {
            match part {
                Held::Call(call) => self.emit(call),
                Held::Boundary if is_wrapper => self.close_transaction(),
                Held::Boundary => {}
            }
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
