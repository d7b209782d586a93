//! The messages and trace events of a cache.
//!
//! Clients and cache nodes exchange each `Message` over the simulated network. Both also record an
//! `Event` at each step, from which the observer learns where every cached value came from.
//!
//! The parent module defines *fetch*, *set*, *fill* and *lease*.

use super::key::{Key, Written};
use crate::shape::Equalities;
use crate::{Payload, Tally};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, MessageClass};
use shardlab_sql::shard::ValueVisitor;
use shardlab_sql::{Reply, Value};

/// Identifies a cache entry by the text of its statement. The key, which holds the equalities of
/// the WHERE clause, decides which writes invalidate the entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Query {
    pub(super) sql: Rc<str>,
    pub(super) key: Key,
    /// A hash of the table's definition, as the reader knows it.
    pub(super) schema: u64,
}

/// The result of the database read that followed a miss.
#[derive(Debug)]
pub(super) struct Fill {
    /// The ID of the read that fetched the result, which links a later hit to that fetch.
    pub(super) read: u64,
    pub(super) key: Key,
    pub(super) reply: Reply,
}

/// A write that a cache node is asked to invalidate.
#[derive(Debug)]
pub(super) struct NumberedWrite {
    /// The sender's sequence number, which the acknowledgement echoes.
    pub(super) id: u64,
    pub(super) written: Written,
}

/// A message between a client and a cache node. `read` matches a reply with its `Get`.
#[derive(Debug)]
pub(super) enum Message {
    Get {
        read: u64,
        query: Query,
    },
    Hit {
        read: u64,
        fill: Rc<Fill>,
    },
    /// The entry is absent or expired. With leases, the reply carries the token for the `Set`.
    Miss {
        read: u64,
        lease: Option<u64>,
    },
    /// Another reader holds the lease.
    Wait {
        read: u64,
    },
    /// Stores a fetched result. A failed fetch has no fill, and only returns its lease.
    Set {
        query: Query,
        lease: Option<u64>,
        fill: Option<Rc<Fill>>,
    },
    Invalidate(Vec<NumberedWrite>),
    /// Acknowledges the writes with these IDs.
    Invalidated(Vec<u64>),
    /// Probes a cache node that has timed out.
    Ping,
    Pong,
}

impl Payload for Message {
    fn serves_client(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::Set { .. } | Self::Invalidate(_))
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::Get { .. } => "cache get",
            Self::Hit { .. } => "cache hit",
            Self::Miss { .. } | Self::Wait { .. } => "cache miss",
            Self::Set { .. } => "cache set",
            Self::Invalidate(_) => "invalidate",
            Self::Invalidated(_) => "invalidated",
            Self::Ping | Self::Pong => "keep-alive",
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Get { query, .. } => format!("get {}", query.key),
            Self::Hit { fill, .. } => format!("hit for {}", fill.key),
            Self::Miss { lease: None, .. } => "miss".into(),
            Self::Miss { .. } => "miss, with a lease to fill the entry".into(),
            Self::Wait { .. } => "miss; another reader holds the lease".into(),
            Self::Set { query, fill: None, .. } => format!("failed to fetch {}", query.key),
            Self::Set { query, .. } => format!("set {}", query.key),
            Self::Invalidate(writes) => match &writes[..] {
                [write] => format!("invalidate {}", write.written.key()),
                _ => format!("invalidate the rows of {}", pluralize(writes.len(), "write")),
            },
            Self::Invalidated(ids) => format!("applied {}", pluralize(ids.len(), "invalidation")),
            Self::Ping => "probe an unresponsive cache node".into(),
            Self::Pong => "the cache node is up".into(),
        }
    }

    fn bytes(&self) -> u64 {
        match self {
            Self::Get { query, .. } => query.sql.len() as u64,
            Self::Hit { fill, .. } | Self::Set { fill: Some(fill), .. } => {
                fill.reply.rows.iter().flat_map(|row| row.iter()).map(Value::size_bytes).sum()
            }
            _ => 0,
        }
    }

    fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Hit { fill, .. } | Self::Set { fill: Some(fill), .. } => {
                fill.key.visit_values(visit);
                fill.reply.rows.iter().for_each(|row| visit(None, row));
            }
            Self::Get { query, .. } | Self::Set { query, .. } => query.key.visit_values(visit),
            Self::Invalidate(writes) => {
                writes.iter().for_each(|write| write.written.key().visit_values(visit));
            }
            Self::Miss { .. } | Self::Wait { .. } | Self::Invalidated(_) => {}
            Self::Ping | Self::Pong => {}
        }
    }

    fn tally(&self) -> Option<Tally> {
        match self {
            Self::Hit { .. } => Some(Tally::CacheHit),
            Self::Miss { .. } => Some(Tally::CacheMiss),
            Self::Wait { .. } => Some(Tally::CacheWait),
            _ => None,
        }
    }

    fn class(&self) -> MessageClass {
        match self {
            Self::Get { .. } => MessageClass::Request,
            Self::Hit { .. } | Self::Invalidated(_) => MessageClass::Response,
            Self::Miss { .. } | Self::Wait { .. } => MessageClass::Reject,
            Self::Set { .. } | Self::Invalidate(_) => MessageClass::Data,
            Self::Ping | Self::Pong => MessageClass::Heartbeat,
        }
    }
}

/// A step of a client or a cache node, recorded for the observer.
#[derive(Debug)]
pub(super) enum Event {
    /// A client begins a database read. `replica_lag` is the staleness that the database itself may
    /// have, because of follower reads.
    Fetching { read: u64, equalities: Equalities, replica_lag: Duration },
    /// A client has received the result of its database read.
    Fetched(Rc<Fill>),
    /// A read has joined a running fetch instead of starting its own.
    Coalesced(Key),
    /// A hit reached its reader in time.
    Served(Key),
    /// A cache node has answered a get with this fill.
    Hit(Rc<Fill>),
    /// A cache node has accepted a set.
    Stored(Rc<Fill>),
    /// A cache node has refused a set without a valid lease.
    Refused(Key),
    /// A cache node has dropped an unexpired entry to make room.
    Evicted(Key),
    /// A cache node has dropped the entries that this write affects.
    Invalidated(Written),
}

impl Payload for Event {
    fn kind(&self) -> &'static str {
        "cache"
    }

    fn describe(&self) -> String {
        match self {
            Self::Fetching { equalities, .. } => {
                format!("fetches {} from the database", Key::new(equalities))
            }
            Self::Fetched(fill) => format!("fetched {}", fill.key),
            Self::Coalesced(key) => format!("joins the running fetch of {key}"),
            Self::Served(key) => format!("read {key} from the cache"),
            Self::Hit(fill) => format!("found {}", fill.key),
            Self::Stored(fill) => format!("stored {}", fill.key),
            Self::Refused(key) => format!("refused to store {key} without a valid lease"),
            Self::Evicted(key) => format!("evicted {key}"),
            Self::Invalidated(written) => format!("invalidated {}", written.key()),
        }
    }
}
