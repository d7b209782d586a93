//! A write buffer: a worker adds up the increments of each row and writes them as one UPDATE.
//!
//! Increments of a popular row queue for its lock, and each needs its own commit. Additions
//! commute, however, so they can be combined. For example, 50 statements `likes = likes + 1` that
//! arrive for one post within the flush interval become a single `likes = likes + 50`. The price is
//! that reads do not see buffered increments, and that a crash of the worker loses acknowledged
//! ones unless `ack-after-flush` is set.
//!
//! A *counter* is a row's key together with the columns to increment. A *batch* is the increments
//! that have collected for one counter, and a *flush* is the UPDATE that writes their sum.
//!
//! `client` intercepts the workload's increments and sends them to `worker`, using the messages in
//! `protocol`. `observer` checks the flushes with the help of `ledger` and `row_change`, and
//! accounts for their rows in `write_cost`.
//!
//! The crate root defines *worker* and *observer*.

mod client;
mod ledger;
mod observer;
mod protocol;
mod row_change;
mod worker;
mod write_cost;

use super::{Observer, Part, PartContext, PartKind, PartSpec};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, unhandled_option};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_runtime::lab::BugDoc;

const DEFAULT_INTERVAL: Duration = Duration::millis(100);
const DEFAULT_CAPACITY: usize = 10_000;
/// The highest `capacity` that a scenario may set.
const MAX_CAPACITY: u64 = 100_000;
const INVARIANT: &str = "exact-flushes";

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "buffer",
        "combines the workload's increments of a table in a worker's memory",
        "buffer posts"
    ),
    title: "Write buffer",
    example: "buffer posts",
    requires: "1 worker",
    background_work: BackgroundWork::Backlog("unflushed-writes"),
    options: &[
        option_help!(
            "flush",
            "time from a row's first buffered increment to its flush",
            "flush 100ms"
        ),
        option_help!(
            "capacity",
            "unflushed increments beyond which new ones are rejected",
            "capacity 10000"
        ),
        option_help!(
            "ack-after-flush",
            "clients wait for the flush, so a crash loses no acknowledged write"
        ),
    ],
    metrics: &[
        MetricDoc::count(
            "buffered-writes",
            "increments that a write buffer accepted",
            "the write buffer accepted {count} increment[s]",
        ),
        MetricDoc::count(
            "unflushed-writes",
            "increments that are currently only in a write buffer",
            "{count} [increment was|increments were] left unflushed",
        ),
        MetricDoc::ratio(
            "writes-per-flush",
            "mean number of increments that a write buffer combined into one UPDATE",
            "the average flush combined {value} increment[s]",
        ),
        MetricDoc::time(
            "flush-delay",
            "longest time from buffering an increment to the end of its flush",
            "the slowest increment took {value} to reach the database",
        ),
        MetricDoc::count(
            "lost-increments",
            "acknowledged increments that are neither committed nor buffered",
            "{subject} lost {count} acknowledged increment[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "each flush commits the sum of the increments buffered since the last one, and \
               `ack-after-flush` acknowledges no others",
        held: "every flush wrote exactly what was buffered",
        violated: "the write buffer miscounted ({value})",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::ClearBufferAfterFlush,
        keyword: "clear-buffer-after-flush",
        help: "a write buffer discards the increments that arrived during a flush",
    }],
    parse,
};

/// The settings of a `buffer` command.
#[derive(Debug)]
struct BufferSpec {
    table: Rc<str>,
    /// The time from the first increment of a batch until its flush is due.
    interval: Duration,
    /// The number of unflushed increments at which the worker rejects new ones.
    capacity: usize,
    /// Whether a client waits for the result of the flush, instead of being acknowledged at once.
    acks_after_flush: bool,
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = BufferSpec {
        table,
        interval: DEFAULT_INTERVAL,
        capacity: DEFAULT_CAPACITY,
        acks_after_flush: false,
    };
    while reader.accept(",") {
        match reader.one_of(&["flush", "capacity", "ack-after-flush"])? {
            "flush" => spec.interval = reader.interval("a flush interval")?,
            "capacity" => {
                spec.capacity = reader.count("a number of increments", 1, MAX_CAPACITY)? as usize;
            }
            "ack-after-flush" => spec.acks_after_flush = true,
            other => return unhandled_option(other, reader),
        }
    }
    Ok(Rc::new(spec))
}

impl PartSpec for BufferSpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0)
            .then(|| "`buffer` needs a worker; add `1 worker` to the cluster".into())
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        match cx.worker()? {
            node if node == cx.node() => Some(Box::new(worker::Worker::new(self, cx.now()))),
            node if cx.is_client() => Some(Box::new(client::Client::new(self, node, cx))),
            _ => None,
        }
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::BufferObserver::new(&self))
    }
}
