//! The CPU time of messages, requests and rows, as measured on a real PostgreSQL server.
//!
//! The ratios of these costs decide what a run teaches. A lookup by key costs as much as scanning
//! 500 rows, for example, so an index pays off on a large table but not on a small one.
//!
//! A real machine saturates at thousands of requests a second, which is more than a browser can
//! simulate. The cluster option `cpu-scale 100x` therefore multiplies all the work that requests
//! cause by one factor, which keeps the ratios. A load of 200 requests a second then stands for
//! 20,000. Heartbeats and the set-up do not grow with the load, so they keep their real costs, as do
//! links and disks.
//!
//! The options `request` and `row` replace this model with two *flat* costs, for a scenario that
//! needs round numbers. `docs/accuracy.md` has the measurements, which a test repeats.

use crate::Spec;
use crate::system::machine::ProcessContext;
use shardlab_base::Duration;

/// Receiving a message and answering it, measured as an empty query.
pub const MESSAGE_NANOS: u64 = 10_000;
/// A SELECT of one row by its key, besides its message.
pub const READ_NANOS: u64 = 40_000;
/// An UPDATE of one row by its key, besides its message.
pub const WRITE_NANOS: u64 = 65_000;
/// Testing a row against a condition.
pub const SCANNED_ROW_NANOS: u64 = 100;
/// Encoding a row for the network, or decoding it.
pub const TRANSFERRED_ROW_NANOS: u64 = 250;
/// Inserting a row into a table with a primary key.
pub const WRITTEN_ROW_NANOS: u64 = 1_500;

pub(crate) const NANOS_PER_MICRO: u64 = 1_000;
pub(crate) const MESSAGE_COST: Duration = Duration::micros(MESSAGE_NANOS / NANOS_PER_MICRO);
/// The simulator's time for an entry of a message, unless the scenario sets a flat cost for a row.
pub(crate) const ENTRY_COST: Duration = Duration::micros(1);

/// What a node has done for a request.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Work {
    /// The messages that the request has made the node receive.
    pub(crate) messages: u64,
    pub(crate) reads: u64,
    pub(crate) writes: u64,
    pub(crate) scanned_rows: u64,
    pub(crate) received_rows: u64,
    pub(crate) sent_rows: u64,
    pub(crate) written_rows: u64,
    /// The work belongs to the set-up, which `cpu-scale` does not slow down.
    pub(crate) is_setup: bool,
}

/// The CPU time of some `Work`. A row takes less than the microsecond in which `Duration` counts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CpuTime {
    /// The part that does not depend on the number of rows.
    pub(crate) request_nanos: u64,
    pub(crate) row_nanos: u64,
}

impl CpuTime {
    pub(crate) fn total_nanos(self) -> u64 {
        self.request_nanos.saturating_add(self.row_nanos)
    }

    /// What remains after a part has been paid in advance.
    pub(crate) fn less(self, paid: Self) -> Self {
        Self {
            request_nanos: self.request_nanos.saturating_sub(paid.request_nanos),
            row_nanos: self.row_nanos.saturating_sub(paid.row_nanos),
        }
    }
}

impl Work {
    /// The whole time of the work, including that of its messages.
    pub(crate) fn total_nanos(self, spec: &Spec, ctx: &ProcessContext<'_>) -> u64 {
        let messages = (self.messages * NANOS_PER_MICRO).saturating_mul(ctx.message_cost.0);
        self.cpu_time(spec, ctx).total_nanos().saturating_add(messages)
    }

    /// The time that the node must still be charged. The simulator has already charged the real cost
    /// of each message.
    ///
    /// A `node` statement can set the costs of one node. Without `cpu-scale`, those then replace the
    /// measured costs, as in version 1.0. With it, they are added, so that the node is never faster.
    pub(crate) fn cpu_time(self, spec: &Spec, ctx: &ProcessContext<'_>) -> CpuTime {
        let entry_cost = ctx.entry_cost;
        let has_flat_costs =
            spec.has_flat_costs() || entry_cost != ENTRY_COST || ctx.message_cost != MESSAGE_COST;
        let all_rows = self.scanned_rows + self.received_rows + self.written_rows;
        let flat_nanos = |cost: u64| all_rows.saturating_mul(cost).saturating_mul(NANOS_PER_MICRO);
        if has_flat_costs && spec.cpu_scale.is_none() {
            let request_cost = spec.time_per_request.unwrap_or_default();
            return CpuTime {
                request_nanos: (self.reads + self.writes) * request_cost.0 * NANOS_PER_MICRO,
                row_nanos: flat_nanos(entry_cost.0),
            };
        }
        let scale = u64::from(spec.cpu_scale.filter(|_| !self.is_setup).unwrap_or(1));
        let statements = self.reads * READ_NANOS + self.writes * WRITE_NANOS;
        let rows = self.scanned_rows * SCANNED_ROW_NANOS
            + (self.received_rows + self.sent_rows) * TRANSFERRED_ROW_NANOS
            + self.written_rows * WRITTEN_ROW_NANOS;
        let added_nanos = flat_nanos(entry_cost.0.saturating_sub(ENTRY_COST.0));
        CpuTime {
            request_nanos: scale * statements + (scale - 1) * self.messages * MESSAGE_NANOS,
            row_nanos: rows.saturating_mul(scale).saturating_add(added_nanos),
        }
    }
}
