//! The things that a machine of the load picture holds: tokens, cache entries, rows or connections.
//!
//! Rates show that a remedy works, and these show how. All are read from the nodes' memory.
//!
//! For example, a throttle's rates say that 32 of 60 reads are admitted, and its empty bucket says
//! why. A machine that is down has no memory to read, so the functions that inspect one return
//! `None`. A lab can be far larger than a lesson, so the `MAX_` constants cut each list to what
//! fits on a card.

use crate::Process;
use crate::parts::limits::pool::Pools;
use crate::parts::limits::{Refill, TokenLevel};
use crate::parts::{CachedResult, ObservedPart, ObserverView};
use crate::system::gateway::Gateway;
use crate::system::server::RowResidence;
use crate::view::inspect::closeup::{MAX_COLUMNS, abbreviate};
use crate::view::inspect::{ClusterState, running_gateways};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId};
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::shard::TablePartition;
use shardlab_sql::{Dialect, Value};

const MAX_BUCKETS: usize = 4;
const MAX_CACHE_ENTRIES: usize = 3;
const MAX_MEMORY_ROWS: u64 = 400;
const MAX_TEXT_CHARS: usize = 80;
const MAX_POOLS: usize = 8;
const MAX_CONNECTIONS_PER_POOL: usize = 64;

/// The drawing inside a machine's card.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Contents {
    /// A gateway's token buckets: one for each shard, or one that all shards share.
    Buckets {
        shown: Vec<Bucket>,
        /// The number of further buckets, for which there is no room.
        omitted: usize,
    },
    /// The first answers that a cache holds.
    Cache {
        entries: Vec<Tile>,
        /// Whether a reader has permission to fetch a missing entry.
        is_leased: bool,
    },
    /// The one stored row that a step is about, such as a hot counter.
    Row(Tile),
    /// Every row of the table, in the order of insertion.
    Memory(Vec<RowResidence>),
    /// The connections that the gateways keep open to a shard.
    Connections {
        /// The first connections of the first gateways, with `true` for one that is in use.
        pools: Vec<Vec<bool>>,
        /// The number of connections from all gateways.
        total: usize,
    },
}

/// A token bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Bucket {
    /// Such as `Shard 2`.
    pub title: String,
    pub tokens: u64,
    pub capacity: u64,
    /// The source of new tokens, such as `+32/s`.
    pub refill: String,
}

/// A row or a cached answer, reduced to its name and its last column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Tile {
    pub title: String,
    pub column: String,
    pub value: String,
    /// `None` for a stored row.
    pub expiry: Option<Expiry>,
}

/// The rest of a cache entry's time to live.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Expiry {
    pub remaining: Duration,
    pub ttl: Duration,
}

impl Bucket {
    fn new(title: String, level: TokenLevel) -> Self {
        let refill = match level.refill {
            Refill::PerSecond(tokens) => format!("+{}/s", format_millionths(tokens)),
            Refill::PerStatements(statements) => {
                format!("+1 per {} new", format_millionths(statements))
            }
        };
        Self { title, tokens: level.tokens, capacity: level.capacity, refill }
    }
}

/// At most two decimals, as in `32` or `0.67`.
fn format_millionths(millionths: u64) -> String {
    let text = format!("{:.2}", millionths as f64 / 1e6);
    text.trim_end_matches('0').trim_end_matches('.').into()
}

/// The parts, such as caches and throttles, that are deployed at the playhead.
pub(super) fn parts_in_force<'s>(
    state: &'s ClusterState<'_>,
) -> impl Iterator<Item = &'s ObservedPart> {
    let parts = state.view.lab_metrics().into_iter().flat_map(|lab| lab.parts.iter());
    parts.filter(|part| part.is_in_force)
}

/// The clients' tokens for retries; `None` unless their retry policy has a budget.
pub(super) fn retry_budget(state: &ClusterState<'_>) -> Option<Bucket> {
    let level = parts_in_force(state).find_map(|part| match part.observer.view()? {
        ObserverView::RetryBudget(level) => Some(level),
        _ => None,
    })?;
    Some(Bucket::new("Retry budget".into(), level))
}

/// A gateway's buckets for reads; `None` without a throttle.
pub(super) fn buckets(state: &ClusterState<'_>, node: NodeId) -> Option<Contents> {
    let Process::Gateway(gateway) = state.view.cluster.machine(node)? else { return None };
    let throttle = parts_in_force(state).find_map(|part| match part.observer.view()? {
        ObserverView::Throttle(throttle) => Some(throttle),
        _ => None,
    })?;
    let levels = gateway.read_tokens(&throttle, state.view.cluster.now());
    let title = |shard: usize| match levels.len() {
        1 if state.shard_ids().count() == 1 => String::from("Token bucket"),
        1 => String::from("All shards"),
        _ => format!("Shard {shard}"),
    };
    let shown = levels.iter().take(MAX_BUCKETS).enumerate();
    Some(Contents::Buckets {
        shown: shown.map(|(shard, level)| Bucket::new(title(shard), *level)).collect(),
        omitted: levels.len().saturating_sub(MAX_BUCKETS),
    })
}

/// The entries of a cache node. Caches belong to the application, so they run the clients' kind of
/// process.
pub(super) fn cache_entries(state: &ClusterState<'_>, node: NodeId) -> Option<Contents> {
    let Process::Clients(application) = state.view.cluster.machine(node)? else { return None };
    let now = state.view.cluster.now();
    let tile = |cached: &CachedResult<'_>| Tile {
        title: abbreviate(&cached.key.to_string(), MAX_TEXT_CHARS),
        column: cached.reply.columns.last().map_or_default(ToString::to_string),
        value: cached.reply.rows.first().and_then(|row| row.last()).map_or_default(text),
        expiry: Some(Expiry { remaining: cached.expires_at.since(now), ttl: cached.ttl }),
    };
    let cached = application.parts.view(now);
    Some(Contents::Cache {
        entries: cached.results.iter().take(MAX_CACHE_ENTRIES).map(tile).collect(),
        is_leased: cached.has_lease,
    })
}

/// The shard's first row of the oldest table. The columns before the last one name the row.
pub(super) fn first_row(state: &ClusterState<'_>, shard: usize) -> Option<Contents> {
    let partition = oldest_table(state, shard)?;
    let (row, columns) = (partition.rows().next()?, &partition.table().columns);
    let (value, name) = row.get(..columns.len())?.split_last()?;
    Some(Contents::Row(Tile {
        title: Vec::from_iter(name.iter().take(MAX_COLUMNS).map(text)).join(" · "),
        column: columns.last()?.name.clone(),
        value: text(value),
        expiry: None,
    }))
}

/// The rows of the oldest table; `None` if memory is unlimited, or the rows are too many to draw.
pub(super) fn memory(state: &ClusterState<'_>, node: NodeId, shard: usize) -> Option<Contents> {
    let Process::Server(server) = state.view.cluster.machine(node)? else { return None };
    if state.shard(ShardId(shard as u16))?.row_count() > MAX_MEMORY_ROWS {
        return None;
    }
    let partition = oldest_table(state, shard)?;
    let rows = partition.rows().map(|row| row.to_vec());
    server.handler.row_residences(&partition.table().name, rows).map(Contents::Memory)
}

/// The pooled connections that end at a shard; `None` without a pool.
pub(super) fn connections(state: &ClusterState<'_>, shard: usize) -> Option<Contents> {
    let to_shard = |pools: &Pools| {
        Vec::from_iter(pools.connections(shard as u16).take(MAX_CONNECTIONS_PER_POOL))
    };
    let all = Vec::from_iter(running_gateways(state.view).filter_map(Gateway::pools));
    let total = all.iter().map(|pools| pools.connections(shard as u16).count()).sum();
    let pools = Vec::from_iter(all.into_iter().take(MAX_POOLS).map(to_shard));
    (!pools.is_empty()).then_some(Contents::Connections { pools, total })
}

/// The shard's rows of the table that was created first, which is taken to be the scenario's
/// subject.
fn oldest_table<'w>(state: &ClusterState<'w>, shard: usize) -> Option<&'w TablePartition> {
    let table = state.catalog()?.tables.values().min_by_key(|table| table.created_at)?;
    state.shard(ShardId(shard as u16))?.partition(&table.name)
}

fn text(value: &Value) -> String {
    abbreviate(&value.to_text(Dialect::Postgres), MAX_TEXT_CHARS)
}
