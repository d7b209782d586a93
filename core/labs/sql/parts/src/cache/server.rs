//! A cache node. It keeps entries and leases in memory, and never contacts the database.
//!
//! A get is a hit if its entry exists and has not expired. With leases, the first miss receives a
//! token, and later readers of that entry are told to wait. A set is accepted only with the current
//! token. For example, if an invalidation arrives between a reader's miss and its set, the lease is
//! gone, and the value that the reader fetched is refused as possibly outdated.
//!
//! A lease expires after one statement timeout, so a reader that crashes cannot block an entry.
//!
//! The parent module defines *set* and *fill*, and the crate root defines *planted bug*.

use super::key::Written;
use super::protocol::{Event, Fill, Message, Query};
use super::{CacheSpec, Eviction};
use crate::bugs::PartBug;
use crate::{Part, PartContext, PartView, Payload};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::fmt::Display;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sql::Reply;

/// A cache entry, as a picture shows it.
pub struct CachedResult<'p> {
    /// The equalities of the query, such as `id = 1`.
    pub key: &'p dyn Display,
    pub reply: &'p Reply,
    pub ttl: Duration,
    pub expires_at: Time,
}

/// A cached result, with the statistics that the eviction policies need.
#[derive(Clone, Debug)]
struct Entry {
    fill: Rc<Fill>,
    expires_at: Time,
    used_at: Time,
    hits: u64,
}

/// The claim of an entry to stay in the cache. Ranks compare field by field, and the lowest is
/// evicted first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Expired entries go before all others.
    is_live: bool,
    /// Zero unless the policy counts hits.
    hits: u64,
    time: Time,
}

impl Entry {
    fn rank(&self, policy: Eviction, now: Time) -> Rank {
        let is_live = self.expires_at > now;
        match policy {
            Eviction::Lru => Rank { is_live, hits: 0, time: self.used_at },
            Eviction::Lfu => Rank { is_live, hits: self.hits, time: self.used_at },
            // All entries have the same TTL, so they expire in the order in which they were stored.
            Eviction::Fifo => Rank { is_live, hits: 0, time: self.expires_at },
        }
    }
}

/// One reader's exclusive right to fill an entry.
#[derive(Clone, Copy, Debug)]
struct Lease {
    token: u64,
    expires_at: Time,
}

/// The entries and leases that one cache node holds for one table.
#[derive(Clone, Debug)]
pub(super) struct Server {
    spec: Rc<CacheSpec>,
    entries: BTreeMap<Query, Entry>,
    leases: BTreeMap<Query, Lease>,
}

impl Server {
    pub(super) fn new(spec: Rc<CacheSpec>) -> Self {
        Self { spec, entries: BTreeMap::new(), leases: BTreeMap::new() }
    }

    /// Answers the get with the ID `read`.
    fn get(&mut self, read: u64, query: &Query, cx: &mut PartContext<'_>) -> Message {
        let now = cx.now();
        if let Some(entry) = self.entries.get_mut(query).filter(|entry| entry.expires_at > now) {
            entry.used_at = now;
            entry.hits += 1;
            cx.trace(Event::Hit(Rc::clone(&entry.fill)));
            return Message::Hit { read, fill: Rc::clone(&entry.fill) };
        }
        self.leases.retain(|_, lease| lease.expires_at > now);
        if self.leases.contains_key(query) {
            return Message::Wait { read };
        }
        if !self.spec.has_leases {
            return Message::Miss { read, lease: None };
        }
        // Random tokens stay unique across restarts.
        let token = cx.rng().next_u64();
        let expires_at = now + cx.config.statement_timeout;
        self.leases.insert(query.clone(), Lease { token, expires_at });
        Message::Miss { read, lease: Some(token) }
    }

    /// Stores a fetched result and ends its lease. Without a `fill`, the fetch has failed, and only
    /// the lease ends.
    fn set(
        &mut self,
        query: &Query,
        lease: Option<u64>,
        fill: Option<&Rc<Fill>>,
        cx: &mut PartContext<'_>,
    ) {
        let holds_lease = self.leases.get(query).is_some_and(|held| Some(held.token) == lease);
        if self.spec.has_leases && !holds_lease {
            return cx.trace(Event::Refused(query.key.clone()));
        }
        self.leases.remove(query);
        let Some(fill) = fill else { return };
        // The entry inherits its hits, or else LFU would evict a popular one after each refill.
        let hits = self.entries.remove(query).map_or(0, |replaced| replaced.hits);
        if self.entries.len() >= self.spec.capacity {
            self.evict(cx);
        }
        let entry = Entry {
            fill: Rc::clone(fill),
            expires_at: cx.now() + self.spec.ttl,
            used_at: cx.now(),
            hits,
        };
        self.entries.insert(query.clone(), entry);
        cx.trace(Event::Stored(Rc::clone(fill)));
    }

    /// Drops one entry: an expired one if there is any, and otherwise the one with the lowest rank.
    fn evict(&mut self, cx: &mut PartContext<'_>) {
        let now = cx.now();
        let policy = self.spec.eviction;
        let victim = self.entries.iter().min_by_key(|(_, entry)| entry.rank(policy, now));
        let Some(query) = victim.map(|(query, _)| query.clone()) else { return };
        if self.entries.remove(&query).is_some_and(|entry| entry.expires_at > now) {
            cx.trace(Event::Evicted(query.key));
        }
    }

    /// Drops the entries that a write may have outdated, and revokes the leases for such entries.
    fn invalidate(&mut self, written: &Written, cx: &mut PartContext<'_>) {
        self.entries.retain(|query, _| !written.affects(&query.key));
        // The planted bug leaves the leases valid, and so admits stale sets.
        if !cx.config.has_bug(PartBug::UnrevokedCacheLease) {
            self.leases.retain(|query, _| !written.affects(&query.key));
        }
        cx.trace(Event::Invalidated(written.clone()));
    }
}

impl Part for Server {
    fn view(&self, now: Time) -> PartView<'_> {
        let live = self.entries.values().filter(|entry| entry.expires_at > now);
        let results = live.map(|entry| CachedResult {
            key: &entry.fill.key,
            reply: &entry.fill.reply,
            ttl: self.spec.ttl,
            expires_at: entry.expires_at,
        });
        let has_lease = self.leases.values().any(|lease| lease.expires_at > now);
        PartView { results: results.collect(), has_lease }
    }

    fn on_message(&mut self, from: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        match message.get::<Message>() {
            Some(Message::Get { read, query }) => {
                let reply = self.get(*read, query, cx);
                cx.send(from, reply);
            }
            Some(Message::Set { query, lease, fill }) => self.set(query, *lease, fill.as_ref(), cx),
            Some(Message::Invalidate(writes)) => {
                writes.iter().for_each(|write| self.invalidate(&write.written, cx));
                cx.send(from, Message::Invalidated(writes.iter().map(|write| write.id).collect()));
            }
            Some(Message::Ping) => cx.send(from, Message::Pong),
            _ => {}
        }
    }
}
