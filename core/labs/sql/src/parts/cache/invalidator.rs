//! Sends invalidations once a write may have committed. Any earlier, a reader could refill the old value.

use super::protocol::{Message, Written};
use crate::clients::ClientId;
use crate::parts::keyed::Key;
use crate::parts::shape::{Operation, Shape};
use crate::parts::{Call, PartContext, PartResult};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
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
        shape: Option<Shape>,
        token: u64,
        cx: &mut PartContext<'_, '_>,
    ) -> Option<Call> {
        let mut writes =
            self.uncommitted.remove(&call.session).filter(|_| call.in_block).unwrap_or_default();
        writes.extend(shape.and_then(|shape| written_rows(statement, shape)));
        if writes.is_empty() {
            return Some(call);
        }
        if call.in_block && !matches!(statement, Statement::Transaction(TransactionControl::Commit))
        {
            self.uncommitted.insert(call.session.clone(), writes);
            return Some(call);
        }
        cx.forward(&call, Rc::clone(&call.sql), token);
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

/// Keeps the equalities that hold both before and after the write.
fn written_rows(statement: &Statement, shape: Shape) -> Option<Written> {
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
