//! Transaction pooling, as in PgBouncer: each gateway keeps a pool of connections to each shard.
//!
//! A shard accepts only so many connections, so the sessions of a gateway share a few. A
//! transaction holds one connection to each shard that it has used until it ends, and other
//! statements wait. For example, 3 gateways with `size 10` open at most 30 connections to a shard,
//! however many clients they serve.
//!
//! This module defines the command. `pools` is the gateway's side, and `observer` checks it.

mod observer;
mod pools;

pub use pools::{Pools, QueuedTask};

use super::{Limits, next_option};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{
    ClusterOptions, Deployment, Observer, Part, PartContext, PartId, PartKind, PartSpec,
    unhandled_option,
};
use alloc::{boxed::Box, format, rc::Rc, string::String};
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_runtime::lab::BugDoc;

const INVARIANT: &str = "bounded-connections";

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "pool",
        "limits the connections from each gateway to each SQL shard",
        "pool backend"
    ),
    title: "Connection pool",
    example: "pool backend",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("size", "connections from one gateway to one shard", "size 10"),
        option_help!(
            "max-connections",
            "connections that a shard accepts in total",
            "max-connections 100"
        ),
    ],
    metrics: &[
        MetricDoc::count(
            "pooled-connections",
            "connections that all gateways have opened to all shards",
            "{subject} opened {count} connection[s]",
        ),
        MetricDoc::count(
            "connections-per-shard",
            "the most connections that gateways have opened to one shard",
            "one shard held {count} connection[s]",
        ),
        MetricDoc::time(
            "pool-wait",
            "longest wait for a pooled connection, including unfinished ones",
            "the longest wait for a connection was {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "no gateway has more statements in flight to a shard than its pool has connections",
        held: "the pools stayed within their size",
        violated: "a pool exceeded its size",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::EarlyPoolRelease,
        keyword: "early-pool-release",
        help: "a connection returns to its pool before the shard has replied",
    }],
    parse,
};

/// The settings of a `pool` command.
#[derive(Clone, Copy, Debug, Hash)]
pub struct PoolSpec {
    /// The most connections from one gateway to one shard.
    size: u64,
    /// The connections that a shard accepts in total. This is only checked before the run.
    max_connections: u64,
}

/// A pool's settings, with the part whose observer receives the gateways' events.
#[derive(Clone, Copy, Debug, Hash)]
pub struct DeployedPool {
    pub part: PartId,
    pub spec: PoolSpec,
}

fn parse(_: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = PoolSpec { size: 10, max_connections: 100 };
    while let Some(option) = next_option(reader, KIND.options)? {
        let field = match option {
            "size" => &mut spec.size,
            "max-connections" => &mut spec.max_connections,
            other => return unhandled_option(other, reader),
        };
        *field = reader.count("a number of connections", 1, 10_000)?;
    }
    Ok(Rc::new(spec))
}

impl PartSpec for PoolSpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        let (needed, max) = (self.size * u64::from(cluster.gateways), self.max_connections);
        (needed > max).then(|| {
            format!(
                "the gateways' pools need {needed} connections to each shard, which accepts {max}; \
                 lower `size` or raise `max-connections`"
            )
        })
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        (other.kind().command == KIND.command).then_some("a cluster has only one pool")
    }

    fn start(self: Rc<Self>, _: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        None
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::PoolObserver::new(self.size))
    }

    fn add_limits(&self, limits: &mut Limits, cx: &mut PartContext<'_>) {
        limits.pool = Some(DeployedPool { part: cx.part, spec: *self });
    }
}
