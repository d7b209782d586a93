//! The rows that travel between the gateway and each shard, and those that have arrived.
//!
//! The calls of the current statement are replayed in order, and each message moves its rows to its
//! receiver. In a broadcast join, for example, the rows of the small table first appear at the
//! gateway as replies. When the gateway sends them on, they leave the gateway, and on delivery they
//! appear at each shard as join inputs.

use super::lineage::{output_columns, stored_columns, with_width};
use super::recent::Activity;
use super::wording::{client_name, request_label};
use super::{ColumnLabel, Grid, MAX_SHARDS, Scene};
use crate::view::inspect::calls::{Call, Transit};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::Value;
use shardlab_sql::shard::{ShardRequest, ShardResponse, StageInput, TableWrite};
use shardlab_sql::txn::Outcome;

/// Bounds the cost of a refresh, because each call may search the replies of all earlier ones.
const MAX_CALLS: usize = 64;
/// The limit per shard on messages in flight, and on the replies that the gateway is shown to hold.
const MAX_MESSAGES: usize = 2;
/// The rows of a reply that are searched for one that the gateway has passed on.
const MAX_SEARCHED_ROWS: usize = 64;
/// The most rows of a request whose origins are traced.
const MAX_TRACED_ROWS: usize = 3;

/// The exchange between the gateway and one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ShardTraffic {
    /// The state of the current statement's latest call; `None` if the shard has not been asked.
    pub status: Option<String>,
    /// The temporary rows that the shard has received for the statement.
    pub join_inputs: Vec<Grid>,
    /// The rows that the gateway has received from the shard.
    pub replies: Vec<Grid>,
    pub flights: Vec<Flight>,
}

/// A message on the network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Flight {
    /// The sequence number of the send event, which identifies the message from frame to frame.
    pub send_seq: u32,
    /// The message travels to the shard. Otherwise it is a reply to the gateway.
    pub is_request: bool,
    pub label: String,
    /// The rows that the message carries, with one grid for each table or stage input.
    pub payload: Vec<Grid>,
    /// The shard from which each row of the payload came. Empty unless the gateway is relaying a few.
    pub origins: Vec<usize>,
}

/// A call, with the columns of the rows that it carries.
pub(super) struct DescribedCall<'s> {
    pub(super) call: &'s Call<'s>,
    /// Whether the call belongs to the statement that the picture follows.
    pub(super) is_current: bool,
    /// One list for each stage input of the request.
    pub(super) input_columns: Vec<Vec<ColumnLabel>>,
    pub(super) reply_columns: Vec<ColumnLabel>,
    origins: Vec<usize>,
}

impl Scene<'_> {
    /// Describes the latest calls that belong to the current statement or are in flight.
    pub(super) fn describe_calls<'s>(&self, activity: &'s Activity<'s>) -> Vec<DescribedCall<'s>> {
        let drawn = activity.calls.iter().filter(|call| call.request.shard.index() < MAX_SHARDS);
        let calls: Vec<_> =
            drawn.filter(|call| activity.is_current(call) || call.is_in_flight()).collect();
        let latest = &calls[calls.len().saturating_sub(MAX_CALLS)..];
        self.describe(latest.iter().copied(), |call| activity.is_current(call))
    }

    /// Names the columns of the first calls, which must be in the order of their sending.
    pub(super) fn describe<'s>(
        &self,
        calls: impl Iterator<Item = &'s Call<'s>>,
        is_current: impl Fn(&Call<'_>) -> bool,
    ) -> Vec<DescribedCall<'s>> {
        let mut described = Vec::new();
        for call in calls.take(MAX_CALLS) {
            let inputs = stage_inputs(call);
            let columns_of = |input| relayed_columns(input, &described).unwrap_or_default();
            let stage_columns = |stage: usize| {
                inputs.iter().find(|input| input.stage == stage).map_or_default(columns_of)
            };
            let reply_columns = match &call.request.request {
                ShardRequest::Run { fragment, .. } => {
                    output_columns(fragment, self.catalog, &stage_columns)
                }
                ShardRequest::Export { page, .. } => stored_columns(self.catalog, &page.table),
                ShardRequest::Probe { table, .. }
                | ShardRequest::LookUp { table, .. }
                | ShardRequest::Changes { table, .. } => stored_columns(self.catalog, table),
                _ => Vec::new(),
            };
            let input_columns = inputs.iter().map(columns_of).collect();
            let origins = origins(inputs, &described).unwrap_or_default();
            described.push(DescribedCall {
                call,
                is_current: is_current(call),
                input_columns,
                reply_columns,
                origins,
            });
        }
        described
    }

    pub(super) fn shard_traffic(
        &self,
        shard: ShardId,
        calls: &[DescribedCall<'_>],
    ) -> ShardTraffic {
        let mut traffic = ShardTraffic::default();
        for described in calls.iter().filter(|described| described.call.request.shard == shard) {
            if traffic.flights.len() < MAX_MESSAGES {
                traffic.flights.extend(self.flight(described));
            }
            if described.is_current {
                self.record_arrivals(described, &mut traffic);
            }
        }
        traffic.replies.drain(..traffic.replies.len().saturating_sub(MAX_MESSAGES));
        traffic
    }

    /// Adds the rows that a call has delivered so far: its inputs to the shard, and its reply to
    /// the gateway.
    fn record_arrivals(&self, described: &DescribedCall<'_>, traffic: &mut ShardTraffic) {
        let call = described.call;
        if !stage_inputs(call).is_empty() {
            // The gateway has passed the earlier rows on.
            traffic.replies.clear();
            if call.outbound.arrived_at.is_some() {
                traffic.join_inputs = self.request_grids(described);
            }
        }
        let status = match &call.request.request {
            _ if call.inbound.arrived_at.is_some() => {
                traffic.replies.extend(self.response_grid(described));
                reply_label(call)
            }
            ShardRequest::AwaitLock(_) => "waiting for a lock".into(),
            _ => "no reply yet".into(),
        };
        traffic.status = Some(status);
    }

    /// The call's message that is on the network. A reply takes precedence over a retransmitted
    /// request.
    fn flight(&self, described: &DescribedCall<'_>) -> Option<Flight> {
        let call = described.call;
        let oldest_copy = |transit: &Transit| transit.in_flight.first().copied();
        let flight = match oldest_copy(&call.inbound) {
            Some(send_seq) => Flight {
                send_seq,
                is_request: false,
                label: reply_label(call),
                payload: Vec::from_iter(self.response_grid(described)),
                origins: Vec::new(),
            },
            None => Flight {
                send_seq: oldest_copy(&call.outbound)?,
                is_request: true,
                label: request_label(&call.request.request).into(),
                payload: self.request_grids(described),
                origins: described.origins.clone(),
            },
        };
        // Background work and bookkeeping would distract from the statement, unless they move rows.
        (described.is_current || !flight.payload.is_empty()).then_some(flight)
    }

    pub(super) fn request_grids(&self, described: &DescribedCall<'_>) -> Vec<Grid> {
        let written = |write: &TableWrite| {
            let rows: Vec<_> = write.rows.iter().filter_map(|entry| entry.write.row()).collect();
            let columns = stored_columns(self.catalog, &write.table);
            let grid = self.payload_grid(&columns, &rows, rows.len())?;
            Some(Grid { title: (*write.table).into(), ..grid })
        };
        match &described.call.request.request {
            ShardRequest::Write { writes, .. }
            | ShardRequest::Import(writes)
            | ShardRequest::Backfill(writes) => writes
                .iter()
                .filter(|write| !self.options.hides_table(self.catalog, &write.table))
                .filter_map(written)
                .collect(),
            ShardRequest::Run { inputs, .. } => {
                let batches =
                    inputs.iter().map(|input| input.output.rows()).zip(&described.input_columns);
                batches
                    .filter_map(|(rows, columns)| self.payload_grid(columns, rows, rows.len()))
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn response_grid(&self, described: &DescribedCall<'_>) -> Option<Grid> {
        let reply = described.call.reply?;
        let total = match &reply.response {
            // The size on the wire counts both images of a change.
            ShardResponse::Changes { changes, .. } => changes.len(),
            _ => reply.size.rows as usize,
        };
        self.payload_grid(&described.reply_columns, &first_reply_rows(described.call), total)
    }

    /// `None` if there are no rows.
    fn payload_grid(
        &self,
        columns: &[ColumnLabel],
        rows: &[impl AsRef<[Value]>],
        total: usize,
    ) -> Option<Grid> {
        let mut columns = with_width(columns.to_vec(), rows.first()?.as_ref().len());
        // A row in transit is not necessarily placed by its table's key.
        columns.iter_mut().for_each(|column| column.is_shard_key = false);
        Some(self.grid(&columns, rows.iter(), total))
    }
}

/// The results of earlier stages that a request brings to the shard, such as one side of a join.
pub(super) fn stage_inputs<'s>(call: &Call<'s>) -> &'s [StageInput] {
    if let ShardRequest::Run { inputs, .. } = &call.request.request { inputs } else { &[] }
}

pub(super) fn first_reply_rows<'s>(call: &Call<'s>) -> Vec<&'s [Value]> {
    fn first<'r>(rows: impl Iterator<Item = &'r [Value]>) -> Vec<&'r [Value]> {
        rows.take(MAX_SEARCHED_ROWS).collect()
    }
    match call.reply.map(|reply| &reply.response) {
        Some(ShardResponse::Rows(rows) | ShardResponse::Page { rows, .. }) => {
            first(rows.iter().map(|row| &row[..]))
        }
        Some(ShardResponse::PartialAggregates(block)) => first(block.rows()),
        Some(ShardResponse::Probed(found)) => first(found.iter().map(|probed| &probed.row[..])),
        Some(ShardResponse::Changes { changes, .. }) => {
            first(changes.iter().filter_map(|change| Some(&change.after.row()?[..])))
        }
        _ => Vec::new(),
    }
}

/// The columns of the earlier reply from which the gateway took the rows of `input`.
fn relayed_columns(input: &StageInput, earlier: &[DescribedCall<'_>]) -> Option<Vec<ColumnLabel>> {
    Some(source_of(input.output.rows().first()?, earlier)?.reply_columns.clone())
}

/// The shard that sent each row of `inputs`; `None` if there are many rows or one is not found.
fn origins(inputs: &[StageInput], earlier: &[DescribedCall<'_>]) -> Option<Vec<usize>> {
    let relayed = inputs.iter().flat_map(|input| input.output.rows());
    let rows: Vec<_> = relayed.take(MAX_TRACED_ROWS + 1).collect();
    if rows.len() > MAX_TRACED_ROWS {
        return None;
    }
    rows.into_iter().map(|row| Some(source_of(row, earlier)?.call.request.shard.index())).collect()
}

/// The earlier call whose reply had the row. Two tables may have equal rows, so a reply with the very
/// same allocation is preferred.
fn source_of<'c, 's>(
    relayed: &[Value],
    earlier: &'c [DescribedCall<'s>],
) -> Option<&'c DescribedCall<'s>> {
    let find_reply = |is_same: &dyn Fn(&[Value]) -> bool| {
        earlier.iter().rfind(|source| first_reply_rows(source.call).into_iter().any(is_same))
    };
    find_reply(&|row| core::ptr::eq(row, relayed)).or_else(|| find_reply(&|row| row == relayed))
}

fn reply_label(call: &Call<'_>) -> String {
    let Some(reply) = call.reply else { return String::new() };
    let label = match &reply.response {
        ShardResponse::Rows(_)
        | ShardResponse::PartialAggregates(_)
        | ShardResponse::Probed(_)
        | ShardResponse::Page { .. } => {
            return pluralize(reply.size.rows, "row");
        }
        ShardResponse::Changes { changes, .. } => return pluralize(changes.len(), "change"),
        ShardResponse::Blocked(blockers) => match blockers.first() {
            Some(blocker) => return format!("blocked by {}", client_name(&blocker.client)),
            None => "blocked",
        },
        ShardResponse::Locks(locks) if locks.iter().all(|lock| lock.blockers.is_empty()) => {
            "locked"
        }
        ShardResponse::Locks(_) => "blocked",
        ShardResponse::Conflict => "conflict",
        ShardResponse::Failed(_) => "error",
        response => match response.outcome() {
            Some(Outcome::Committed(_)) => "committed",
            Some(Outcome::Aborted) => "rolled back",
            None if matches!(call.request.request, ShardRequest::Prepare) => "prepared",
            None => "done",
        },
    };
    label.into()
}
