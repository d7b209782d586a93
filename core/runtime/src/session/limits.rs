//! Limits on the resources of a session, which its host chooses.
//!
//! Scenarios are untrusted, and one line can ask for billions of events. A sweep or a grader must
//! give the same answer on every machine, so it counts events and *truncates* the run. The page and
//! `shardlab run` have a user who can stop them, so they limit only memory, and *pause* the run
//! when it is used up.

use alloc::format;
use alloc::string::String;
use shardlab_base::Time;

/// The events that one run of a sweep, a shrinker or a grader may have.
pub const BATCH_EVENT_BUDGET: u32 = 1_000_000;

/// Sequence numbers have 32 bits. The margin leaves room for the events of the last step.
const MAX_EVENTS: u32 = 4_000_000_000;

const MEGABYTE: usize = 1_000_000;

/// How long a run may go on, and how much of it a session keeps in memory.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The run is truncated after this many events.
    pub max_events: u32,
    /// Whether `end never` is obeyed. A caller that waits for the result needs a run that ends.
    pub allows_endless: bool,
    /// The capacity of the trace cache, in chunks of up to 8,192 events.
    pub trace_chunks: usize,
    /// `None` if the host does not measure its memory.
    pub memory: Option<MemoryBudget>,
    /// Memory is measured once in about this many events. The CLI needs a system call for that. The
    /// page only reads a counter, and a few unnoticed large INSERTs could exhaust its memory.
    pub memory_check_interval: u64,
}

impl Limits {
    /// For unattended runs. The cache has room for all events within the budget.
    pub const BATCH: Self = Self {
        max_events: BATCH_EVENT_BUDGET,
        allows_endless: false,
        trace_chunks: 128,
        memory: None,
        memory_check_interval: 2_048,
    };

    /// For a run of any length of which only the results matter.
    pub const LONG_BATCH: Self = Self { max_events: MAX_EVENTS, trace_chunks: 2, ..Self::BATCH };

    /// For a run that a user watches.
    pub const INTERACTIVE: Self = Self {
        max_events: MAX_EVENTS,
        allows_endless: true,
        trace_chunks: 32,
        memory: None,
        memory_check_interval: 16,
    };
}

/// Limits in bytes, with the host's means of measuring them.
///
/// Checkpoints share most of their data with each other and with the running simulation, so adding
/// up the sizes of their fields would count it many times. The allocator knows the true figure.
#[derive(Clone, Copy, Debug)]
pub struct MemoryBudget {
    /// Returns the bytes that the whole program has allocated and not yet freed.
    pub bytes_in_use: fn() -> usize,
    /// Checkpoints are thinned out when they hold more than about this much.
    pub checkpoint_bytes: usize,
    /// The run pauses when the program uses more than this.
    pub total_bytes: usize,
}

impl MemoryBudget {
    /// Returns the reason to pause a run at time `at`, if the budget is exceeded.
    pub(super) fn pause_if_exceeded(&self, at: Time) -> Option<MemoryPause> {
        let (used_bytes, budget_bytes) = ((self.bytes_in_use)(), self.total_bytes);
        (used_bytes > budget_bytes).then_some(MemoryPause { at, used_bytes, budget_bytes })
    }
}

/// Records that a run cannot continue because it has used up its memory budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryPause {
    /// The simulated time that the run has reached.
    pub at: Time,
    used_bytes: usize,
    budget_bytes: usize,
}

impl MemoryPause {
    /// Explains the pause and its remedies to the user.
    #[must_use]
    pub fn message(&self) -> String {
        format!(
            "The run paused at {} because it uses {} MB of memory, and its budget is {} MB. The \
             data of every simulated node is kept in memory. The scenario is unchanged. To run \
             for longer, load less data, write at a lower rate or use fewer replicas.",
            self.at,
            self.used_bytes.div_ceil(MEGABYTE),
            self.budget_bytes / MEGABYTE
        )
    }
}
