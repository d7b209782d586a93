//! The application's side of the cache: get, and on a miss, fetch from the database and set.
//!
//! Jump hashing of a read's key chooses its cache node. A hit answers the read. After a miss, the
//! client runs the statement on the database, answers the reader, and sends the result to the node.
//!
//! When a popular entry expires, all of its readers miss at once (a *thundering herd*). For
//! example, 100 concurrent readers would run the same query 100 times. With `coalesce`, they share
//! one fetch. With `leases`, one of them fetches while the others ask the cache again every 10 ms.
//!
//! A cache node that does not answer in time is bypassed until it is heard from again, so its reads
//! go to the database instead of failing.
//!
//! A schema change sends no invalidations. Instead, the table's definition is part of each entry's
//! name, so a reader that knows of a new column no longer finds the old result of `select *`.
//!
//! The parent module defines *fetch*, *set*, *fill* and *lease*.

use super::CacheSpec;
use super::invalidator::{Invalidator, RETRANSMIT, written_rows};
use super::key::Key;
use super::protocol::{Event, Fill, Message, Query};
use crate::shape::{Equalities, Operation, Shape};
use crate::{Call, Part, PartContext, PartResult, Payload, first_request_id};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::jump::jump;
use shardlab_sql::Reply;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::gateway::Traffic;

/// The pause before a reader asks again for an entry whose lease another reader holds.
const LEASE_RETRY: Duration = Duration::millis(10);

/// The share of the statement timeout for which a read may wait for another reader's lease. The
/// rest is left for its own fetch.
const LEASE_WAIT_PERCENT: u32 = 50;

/// A cacheable statement of the workload that has not been answered yet.
#[derive(Clone, Debug)]
struct Read {
    call: Call,
    query: Query,
    /// The terms of the key with their types, from which the checker tells which rows they select.
    equalities: Equalities,
    node: NodeId,
    /// After this time, the read stops waiting for another reader's lease.
    deadline: Time,
    awaits: Awaited,
}

/// The reason why a read is waiting, which gives its timer a meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Awaited {
    /// The cache node's reply. If the timer fires first, the node counts as unresponsive.
    Reply,
    /// Another reader's fill. The timer ends the pause of `LEASE_RETRY`.
    LeaseHolder,
}

/// A read that missed or bypassed the cache, and is running on the database.
#[derive(Clone, Debug)]
struct Fetch {
    read: Read,
    lease: Option<u64>,
    /// The other statements that wait for the same result.
    coalesced: Vec<Call>,
}

/// The cache's state on an application node that is not a cache node.
#[derive(Clone, Debug)]
pub(super) struct Client {
    spec: Rc<CacheSpec>,
    /// The ID of the latest call, which is also the token of its timer and its statement.
    last_id: u64,
    /// The reads that wait for a cache node. Each has a timer.
    reads: BTreeMap<u64, Read>,
    fetches: BTreeMap<u64, Fetch>,
    /// Reads bypass these nodes until they answer a probe. Each has the time of its next one.
    unresponsive: BTreeMap<NodeId, Time>,
    invalidator: Invalidator,
}

/// Changes when the table is replaced or rewritten, or gets other columns. An index or a constraint
/// changes no result, and so must not empty the cache. A view may depend on anything in the
/// catalog.
fn schema_hash(name: &str, catalog: &Catalog) -> u64 {
    let Some(table) = catalog.table(name) else { return StableHasher::of(&catalog.version) };
    let names = Vec::from_iter(table.columns.iter().map(|column| &column.name));
    StableHasher::of(&(table.created_at, table.version.row_format(), names))
}

impl Client {
    pub(super) fn new(spec: Rc<CacheSpec>, now: Time) -> Self {
        let last_id = first_request_id(now);
        Self {
            invalidator: Invalidator::new(&spec, last_id),
            spec,
            last_id,
            reads: BTreeMap::new(),
            fetches: BTreeMap::new(),
            unresponsive: BTreeMap::new(),
        }
    }

    /// Begins the read with the ID `last_id`, at the cache node that its key hashes to.
    fn start_read(&mut self, call: Call, equalities: Equalities, cx: &mut PartContext<'_>) {
        let key = Key::new(&equalities);
        let nodes = &cx.config.caches;
        let node = nodes[jump(StableHasher::of(&key.to_string()), nodes.len() as u32) as usize];
        let query =
            Query { sql: call.sql.text(), key, schema: schema_hash(&self.spec.table, cx.catalog) };
        let deadline = cx.now() + cx.config.statement_timeout.scaled(LEASE_WAIT_PERCENT);
        let read = Read { call, query, equalities, node, deadline, awaits: Awaited::Reply };
        self.get(self.last_id, read, cx);
    }

    /// Asks the read's cache node. If that node is unresponsive, probes it and reads from the
    /// database.
    fn get(&mut self, id: u64, read: Read, cx: &mut PartContext<'_>) {
        let timeout = cx.config.retransmit_timeout;
        if let Some(probe_at) = self.unresponsive.get_mut(&read.node) {
            // A probe for every read would keep an overloaded node as busy as the reads did.
            if cx.now() >= *probe_at {
                *probe_at = cx.now() + timeout;
                cx.send(read.node, Message::Ping);
            }
            return self.fetch(id, read, /* lease */ None, cx);
        }
        let get = Message::Get { read: id, query: read.query.clone() };
        cx.send_with(read.node, get, Admission::NEW_WORK.within(timeout));
        cx.set_timer(id, timeout);
        self.reads.insert(id, Read { awaits: Awaited::Reply, ..read });
    }

    /// The newest running fetch of the same entry, if misses are coalesced.
    fn joinable_fetch(&mut self, query: &Query) -> Option<&mut Fetch> {
        if !self.spec.coalesces {
            return None;
        }
        self.fetches.values_mut().rfind(|fetch| fetch.read.query == *query)
    }

    /// Runs the read on the database, or joins a running fetch of the same entry.
    fn fetch(&mut self, id: u64, read: Read, lease: Option<u64>, cx: &mut PartContext<'_>) {
        let key = read.query.key.clone();
        // A lease is only valid for a value that was read after it was granted.
        if lease.is_none()
            && let Some(fetch) = self.joinable_fetch(&read.query)
        {
            fetch.coalesced.push(read.call);
            return cx.trace(Event::Coalesced(key));
        }
        let replica_lag = cx.config.options.max_staleness.unwrap_or_default();
        cx.trace(Event::Fetching { read: id, equalities: read.equalities.clone(), replica_lag });
        cx.forward(&read.call, read.call.sql.clone(), id);
        self.fetches.insert(id, Fetch { read, lease, coalesced: Vec::new() });
    }

    /// Pauses a read whose entry another reader is filling, unless the read has waited for long
    /// enough or can join a fetch on this node.
    fn wait_for_lease(&mut self, id: u64, read: Read, cx: &mut PartContext<'_>) {
        if cx.now() >= read.deadline || self.joinable_fetch(&read.query).is_some() {
            return self.fetch(id, read, /* lease */ None, cx);
        }
        cx.set_timer(id, LEASE_RETRY);
        self.reads.insert(id, Read { awaits: Awaited::LeaseHolder, ..read });
    }
}

impl Part for Client {
    fn intercepted_table(&self) -> Option<&str> {
        Some(&self.spec.table)
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        let sql = call.sql.clone();
        let Some(statement) = sql.statement() else { return Some(call) };
        // Transactions and other parts rely on current data.
        let may_be_stale = call.is_workload_autocommit();
        self.last_id += 1;
        match sql.shape_on(&self.spec.table).cloned() {
            Some(Shape { operation: Operation::Select(_), is_point: true, equalities, .. })
                if may_be_stale =>
            {
                self.start_read(call, equalities, cx);
                None
            }
            shape if self.spec.invalidates => {
                let written = written_rows(statement, shape, &self.spec.table, cx.catalog);
                self.invalidator.on_call(call, statement, written, self.last_id, cx)
            }
            _ => Some(call),
        }
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(Fetch { read, lease, coalesced }) = self.fetches.remove(&token) else {
            return self.invalidator.on_result(token, result, cx);
        };
        // Only the read that ran the statement is charged with its database traffic.
        let shared = result.clone().map(|reply| Reply { traffic: Traffic::default(), ..reply });
        cx.respond(&read.call, result);
        coalesced.iter().for_each(|call| cx.respond(call, shared.clone()));
        let fill = shared
            .ok()
            .map(|reply| Rc::new(Fill { read: token, key: read.query.key.clone(), reply }));
        if let Some(fill) = &fill {
            cx.trace(Event::Fetched(Rc::clone(fill)));
        }
        // A failed fetch also sends a set, without a fill, so that its lease is released.
        if !self.unresponsive.contains_key(&read.node) {
            let admission = Admission::default().within(cx.config.retransmit_timeout);
            cx.send_with(read.node, Message::Set { query: read.query, lease, fill }, admission);
        }
    }

    fn on_message(&mut self, from: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        use Message::{Hit, Miss, Wait};
        // Any message shows that the node is up, which is the only purpose of a `Pong`.
        self.unresponsive.remove(&from);
        let Some(message) = message.get::<Message>() else { return };
        if let Message::Invalidated(ids) = message {
            return self.invalidator.on_acknowledged(from, ids);
        }
        let (Hit { read: id, .. } | Miss { read: id, .. } | Wait { read: id }) = *message else {
            return;
        };
        // A reply is late or a duplicate if its read no longer waits.
        let Some(read) = self.reads.remove(&id) else { return };
        cx.cancel_timer(id);
        match message {
            Hit { fill, .. } => {
                cx.trace(Event::Served(read.query.key));
                cx.respond(&read.call, Ok(fill.reply.clone()));
            }
            Miss { lease, .. } => self.fetch(id, read, *lease, cx),
            Wait { .. } => self.wait_for_lease(id, read, cx),
            _ => {}
        }
    }

    fn on_timer(&mut self, id: u64, cx: &mut PartContext<'_>) {
        if id == RETRANSMIT {
            return self.invalidator.retransmit(cx);
        }
        let Some(read) = self.reads.remove(&id) else { return };
        if read.awaits == Awaited::Reply {
            self.unresponsive.entry(read.node).or_insert(cx.now());
        }
        self.get(id, read, cx);
    }
}
