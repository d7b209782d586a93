//! Sends invalidations once a write may have committed. Any earlier, a reader could refill the old value.

use super::protocol::{Message, Written};
use crate::clients::ClientId;
use crate::parts::keyed::Key;
use crate::parts::shape::{Equalities, Operation, Shape};
use crate::parts::usage::Usage;
use crate::parts::{Call, PartContext, PartResult};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::ExprKind;
use shardlab_sql::parse::statement::{ConflictTarget, Statement, TransactionControl};

#[derive(Clone, Debug, Default)]
pub(super) struct Invalidator {
    uncommitted: BTreeMap<ClientId, Vec<Written>>,
    committing: BTreeMap<u64, (Call, Vec<Written>)>,
}

impl Invalidator {
    pub(super) fn on_call(
        &mut self,
        call: Call,
        statement: &Statement,
        written: Option<Written>,
        token: u64,
        cx: &mut PartContext<'_, '_>,
    ) -> Option<Call> {
        let mut writes =
            self.uncommitted.remove(&call.session).filter(|_| call.in_block).unwrap_or_default();
        writes.extend(written);
        if writes.is_empty() {
            return Some(call);
        }
        if call.in_block && !matches!(statement, Statement::Transaction(TransactionControl::Commit))
        {
            self.uncommitted.insert(call.session.clone(), writes);
            return Some(call);
        }
        cx.forward(&call, call.sql.clone(), token);
        self.committing.insert(token, (call, writes));
        None
    }

    pub(super) fn on_result(
        &mut self,
        token: u64,
        result: PartResult,
        cx: &mut PartContext<'_, '_>,
    ) {
        let Some((call, writes)) = self.committing.remove(&token) else { return };
        // A row may be cached under keys that the statement does not name, and thus on any node.
        for &node in &*cx.config.caches {
            writes.iter().for_each(|it| cx.send(node, Message::Invalidate(it.clone())));
        }
        cx.respond(&call, result);
    }
}

/// The rows of `table` that a statement may write. A write that its shape does not describe, such as
/// one in a CTE, may affect any row.
pub(super) fn written_rows(
    statement: &Statement,
    shape: Option<Shape>,
    table: &str,
) -> Option<Written> {
    let no_schema = Catalog::default();
    let usage = Usage::of(statement, table, &no_schema);
    let is_replace = usage.inserts && usage.deletes;
    match shape.filter(|shape| shape.is_write() && statement.ctes().is_empty() && !is_replace) {
        Some(shape) => rows_of_shape(statement, shape),
        None => usage.writes().then(|| Written::Existing(Key::new(&Equalities::new()))),
    }
}

/// Keeps the equalities that hold both before and after the write.
fn rows_of_shape(statement: &Statement, shape: Shape) -> Option<Written> {
    let Shape { mut equalities, operation, .. } = shape;
    match statement {
        Statement::Update(update) => {
            equalities.retain(|name, _| update.assignments.iter().all(|it| it.0.text != *name));
        }
        Statement::Insert(insert) => match insert
            .on_conflict
            .as_ref()
            .filter(|it| it.do_update.is_some())
            .map(|it| &it.target)
        {
            None => return Some(Written::Inserted(Key::new(&equalities))),
            Some(ConflictTarget::Keys(key)) => {
                equalities.retain(|name, _| key.iter().any(|it| matches!(&it.kind, ExprKind::Column { name: column, .. } if column.text == *name)));
            }
            Some(ConflictTarget::Constraint(_) | ConflictTarget::AnyUniqueKey(_)) => {
                equalities.clear();
            }
        },
        _ if operation == Operation::Delete => {}
        _ => return None,
    }
    Some(Written::Existing(Key::new(&equalities)))
}
