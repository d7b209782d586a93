//! Invalidates cache entries on behalf of the statements that write to the cached table.
//!
//! An invalidation must follow the commit. If it came earlier, a reader could miss, fetch the old
//! value and cache it again. The invalidator therefore collects the writes of a transaction block
//! until its COMMIT, and sends them to every cache node when the result arrives. It does so after
//! an error too, because a statement with an unknown outcome may have committed.
//!
//! For example, `update posts set likes = 6 where id = 1` drops the entries for `id = 1` and keeps
//! those for `id = 2`. It also drops those for `author = 7`, since that author may have written
//! post 1.
//!
//! An invalidation is retransmitted until its cache node acknowledges it, or until every entry that
//! it could concern has expired. Applying one twice costs at most a miss.
//!
//! The crate root defines *cache node*, *call* and *token*.

use super::CacheSpec;
use super::key::{Key, Written};
use super::protocol::{Message, NumberedWrite};
use crate::shape::{Equalities, Operation, Shape};
use crate::usage::Usage;
use crate::{Call, ClientId, PartContext, PartResult};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{Expr, ExprKind};
use shardlab_sql::parse::statement::{
    Assignment, ConflictTarget, OnConflictClause, ReferentialAction, Statement, TransactionControl,
};

/// The timer of retransmissions. The client's other timers are the IDs of reads.
pub(super) const RETRANSMIT: u64 = u64::MAX;

/// An invalidation that a cache node has yet to acknowledge.
#[derive(Clone, Debug)]
struct Unacknowledged {
    written: Written,
    sent_at: Time,
}

/// A running COMMIT or autocommit write, and the writes to invalidate when it ends.
#[derive(Clone, Debug)]
struct Committing {
    call: Call,
    writes: Vec<Written>,
}

/// Follows one node's writes from their statement until the cache nodes have invalidated them.
#[derive(Clone, Debug)]
pub(super) struct Invalidator {
    table: Rc<str>,
    ttl: Duration,
    /// The sequence number of the latest invalidation.
    last_id: u64,
    /// Keyed by cache node and sequence number.
    unacknowledged: BTreeMap<(NodeId, u64), Unacknowledged>,
    /// The writes of each session's open transaction block.
    uncommitted: BTreeMap<ClientId, Vec<Written>>,
    /// Keyed by the token of the forwarded statement.
    committing: BTreeMap<u64, Committing>,
}

impl Invalidator {
    pub(super) fn new(spec: &CacheSpec, first_id: u64) -> Self {
        Self {
            table: Rc::clone(&spec.table),
            ttl: spec.ttl,
            last_id: first_id,
            unacknowledged: BTreeMap::new(),
            uncommitted: BTreeMap::new(),
            committing: BTreeMap::new(),
        }
    }

    /// Notes the rows that a statement writes. If the statement may commit writes, it is kept and
    /// forwarded under `token`, so that its result reaches `on_result`. Any other is returned.
    pub(super) fn on_call(
        &mut self,
        call: Call,
        statement: &Statement,
        written: Option<Written>,
        token: u64,
        cx: &mut PartContext<'_>,
    ) -> Option<Call> {
        // Outside a block, any collected writes belong to a transaction that was rolled back.
        let collected = self.uncommitted.remove(&call.session).unwrap_or_default();
        let mut writes = if call.in_block { collected } else { Vec::new() };
        writes.extend(written);
        if writes.is_empty() {
            return Some(call);
        }
        let is_commit = matches!(statement, Statement::Transaction(TransactionControl::Commit));
        if call.in_block && !is_commit {
            self.uncommitted.insert(call.session.clone(), writes);
            return Some(call);
        }
        cx.forward(&call, call.sql.clone(), token);
        self.committing.insert(token, Committing { call, writes });
        None
    }

    /// Sends the invalidations of a finished statement, and answers its caller without waiting for
    /// their acknowledgements.
    pub(super) fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(Committing { call, writes }) = self.committing.remove(&token) else { return };
        // While any invalidation is unacknowledged, the timer is running already.
        if self.unacknowledged.is_empty() {
            cx.set_timer(RETRANSMIT, cx.config.retransmit_timeout);
        }
        // A successful result brings the gateway's catalog. When the statement was sent, this node
        // may have had an older one, or none.
        let table = cx.catalog.table(&self.table);
        for written in writes {
            let written = written.resolve(table.as_deref());
            self.last_id += 1;
            // A row may be cached under keys that the statement does not name, and thus on any
            // node.
            for &node in &*cx.config.caches {
                let write = NumberedWrite { id: self.last_id, written: written.clone() };
                cx.send(node, Message::Invalidate([write].into()));
                let pending = Unacknowledged { written: written.clone(), sent_at: cx.now() };
                self.unacknowledged.insert((node, self.last_id), pending);
            }
        }
        cx.respond(&call, result);
    }

    pub(super) fn on_acknowledged(&mut self, node: NodeId, ids: &[u64]) {
        for id in ids {
            self.unacknowledged.remove(&(node, *id));
        }
    }

    /// Sends each cache node its overdue invalidations in one message.
    pub(super) fn retransmit(&mut self, cx: &mut PartContext<'_>) {
        let now = cx.now();
        let timeout = cx.config.retransmit_timeout;
        // A fetch that began before the write can still store the old value a statement timeout
        // later.
        let lifetime = self.ttl + cx.config.statement_timeout;
        self.unacknowledged.retain(|_, pending| now.since(pending.sent_at) <= lifetime);
        let mut overdue: BTreeMap<NodeId, Vec<NumberedWrite>> = BTreeMap::new();
        for (&(node, id), pending) in &self.unacknowledged {
            if now.since(pending.sent_at) >= timeout {
                let write = NumberedWrite { id, written: pending.written.clone() };
                overdue.entry(node).or_default().push(write);
            }
        }
        for (node, writes) in overdue {
            cx.send(node, Message::Invalidate(writes));
        }
        if !self.unacknowledged.is_empty() {
            cx.set_timer(RETRANSMIT, timeout);
        }
    }
}

/// The rows of `table` that a statement may write. A write that its shape does not describe, such
/// as one in a CTE, to a partition or by a foreign key action, may affect any row.
pub(super) fn written_rows(
    statement: &Statement,
    shape: Option<Shape>,
    table: &str,
    catalog: &Catalog,
) -> Option<Written> {
    let usage = Usage::of(statement, table, catalog);
    let may_cascade = may_cascade_into(statement, table, catalog);
    // REPLACE looks like an INSERT, but also deletes the rows with which it conflicts.
    let is_replace = usage.inserts && usage.deletes;
    let has_hidden_writes = is_replace || may_cascade || !statement.ctes().is_empty();
    if let Some(shape) = shape
        && shape.is_write()
        && !has_hidden_writes
    {
        return rows_of_shape(statement, shape);
    }
    // A key without terms overlaps every other, and so invalidates all entries.
    (usage.writes() || may_cascade).then(|| Written::existing(Key::new(&Equalities::new())))
}

/// Whether a statement may start a chain of foreign key actions that reaches `table`.
fn may_cascade_into(statement: &Statement, table: &str, catalog: &Catalog) -> bool {
    let writes_child = |action: ReferentialAction| {
        !matches!(action, ReferentialAction::NoAction | ReferentialAction::Restrict)
    };
    let mut visited = BTreeSet::new();
    let mut pending = Vec::from_iter(catalog.tables.get(table));
    while let Some(child) = pending.pop() {
        for key in &child.foreign_keys {
            let Some(parent) = catalog.tables.get(&key.referenced_table) else { continue };
            let (on_delete, on_update) = (writes_child(key.on_delete), writes_child(key.on_update));
            let usage = Usage::of(statement, &parent.name, catalog);
            let may_change_key = key.referenced_columns.iter().any(|position| {
                let column = &parent.columns[*position];
                usage.assigns(&column.name) || (usage.updates && column.generated.is_some())
            });
            if (on_delete && usage.deletes) || (on_update && may_change_key) {
                return true;
            }
            if (on_delete || on_update) && visited.insert(&parent.name) {
                pending.push(parent);
            }
        }
    }
    false
}

/// Describes the written rows by the equalities that hold both before and after the write. An
/// UPDATE that assigns `author`, for example, affects entries for the new author as well as the old
/// one. Generated columns are left to `Written::resolve`, which needs the catalog.
fn rows_of_shape(statement: &Statement, shape: Shape) -> Option<Written> {
    let Shape { mut equalities, operation, .. } = shape;
    match statement {
        Statement::Update(update) => remove_assigned(&mut equalities, &update.assignments),
        Statement::Insert(insert) => {
            let Some(OnConflictClause { target, do_update: Some(update), .. }) =
                insert.on_conflict.as_deref()
            else {
                return Some(Written::inserted(Key::new(&equalities)));
            };
            // The row that an upsert updates shares only the conflicting key with the new values.
            match target {
                ConflictTarget::Keys(key) => {
                    equalities.retain(|name, _| key.iter().any(|expr| is_column(expr, name)));
                    remove_assigned(&mut equalities, &update.assignments);
                }
                ConflictTarget::Constraint(_) | ConflictTarget::AnyUniqueKey(_) => {
                    equalities.clear();
                }
            }
        }
        _ if operation == Operation::Delete => {}
        _ => return None,
    }
    Some(Written::existing(Key::new(&equalities)))
}

fn remove_assigned(equalities: &mut Equalities, assignments: &[Assignment]) {
    for assignment in assignments {
        equalities.remove(&assignment.column.text);
    }
}

fn is_column(expr: &Expr, column: &str) -> bool {
    matches!(&expr.kind, ExprKind::Column { name, .. } if name.text == column)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_sql::Value;

    #[test]
    fn any_column_of_an_unknown_table_may_be_generated() {
        let key = |value| Key::new(&Equalities::from([("g".into(), Value::Integer(value))]));
        let written = Written::existing(key(2)).resolve(/* table */ None);
        assert!(written.affects(&key(4)));
    }
}
