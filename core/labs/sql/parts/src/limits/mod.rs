//! Limits on traffic, which decide how a cluster behaves under overload.
//!
//! `throttle` rejects the requests beyond a shard's capacity, and `pool` makes statements wait for
//! one of a fixed number of connections. Gateways enforce both. They store no settings, so each
//! statement carries its `Limits`. `retry` runs on the application nodes, and bounds the extra load
//! from repeating failed statements.
//!
//! A *round* is a set of shard requests that a gateway sends together on behalf of a statement.
//! The crate root defines *gateway* and *application node*.

pub mod pool;
pub(crate) mod retry;
pub mod throttle;

use super::{PartId, Payload};
use crate::kind::OptionHelp;
use crate::{Node, PartEffect, Tally};
use alloc::collections::BTreeSet;
use alloc::{format, rc::Rc, string::String, vec::Vec};
use core::ops::Range;
use shardlab_base::number::pluralize;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_base::{Duration, Time};
use shardlab_sql::shard::ShardRequest;

/// Rates and shares are kept in millionths, and times in microseconds, so that all arithmetic is in
/// integers.
const MILLION: u64 = 1_000_000;

/// The pool and the throttle that a gateway must apply to a statement.
#[derive(Clone, Debug, Default, Hash)]
pub struct Limits {
    pub pool: Option<pool::DeployedPool>,
    pub throttle: Option<throttle::Throttle>,
    /// The retry policy, if there is one. Its driver does not pass its timeout on to the shards, so
    /// they also execute the attempts that it has given up.
    pub retry: Option<PartId>,
}

/// The contents of a throttle's bucket or of a retry budget, as a picture shows them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TokenLevel {
    /// The requests for which the bucket could pay now.
    pub tokens: u64,
    pub capacity: u64,
    pub refill: Refill,
}

/// The source of a bucket's tokens. Both numbers are in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refill {
    PerSecond(u64),
    /// One token for this many new statements.
    PerStatements(u64),
}

/// A read or write of one shard's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Access {
    pub shard: u16,
    is_write: bool,
}

impl Access {
    /// Returns `None` for requests that are never limited, such as commits, rollbacks and
    /// resharding.
    pub fn of(shard: u16, request: &ShardRequest) -> Option<Self> {
        use ShardRequest::{Modify, Probe, Run, Write};
        matches!(request, Run { .. } | Probe { .. } | Write { .. } | Modify(_))
            .then(|| Self { shard, is_write: !request.is_read() })
    }
}

/// A trace event that a gateway emits for the observer of its pool or throttle.
#[derive(Debug)]
pub enum LimitEvent {
    /// A round that has been answered or has timed out, timed by the gateway's clock.
    Served { accesses: BTreeSet<Access>, period: Range<Time> },
    /// A statement was rejected because its request to this shard exceeded a limit.
    Throttled(u16),
    /// The gateway now has `count` connections to the shard.
    Connected { shard: u16, count: u64 },
    /// A statement has left the pool's queue after waiting this long.
    Waited(Duration),
}

impl LimitEvent {
    /// Records the event for the observer of `part`.
    pub fn trace(self, part: PartId, ctx: &mut dyn Node) {
        ctx.perform(PartEffect::Trace { part, event: Rc::new(self) });
    }
}

impl Payload for LimitEvent {
    fn tally(&self) -> Option<Tally> {
        matches!(self, Self::Throttled(_)).then_some(Tally::Throttled)
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Served { .. } => "served",
            Self::Throttled(_) => "throttled",
            Self::Connected { .. } => "connected",
            Self::Waited(_) => "pool wait",
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Served { accesses, .. } => {
                format!("completes {}", pluralize(accesses.len(), "shard request"))
            }
            Self::Throttled(shard) => format!("throttles a request to s{shard}"),
            Self::Connected { shard, count } => format!("opens connection {count} to s{shard}"),
            Self::Waited(time) => format!("waited {time} for a pooled connection"),
        }
    }
}

/// Reads a comma and the keyword of an option, if any follows.
fn next_option<'t>(
    reader: &mut Reader<'_, 't>,
    options: &[OptionHelp],
) -> ParseResult<Option<&'t str>> {
    let keywords: Vec<&str> = options.iter().map(|option| option.keyword).collect();
    reader.accept(",").then(|| reader.one_of(&keywords)).transpose()
}
