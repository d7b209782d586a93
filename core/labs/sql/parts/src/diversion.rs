//! Recognises the moments at which a part begins to send the workload's writes to another place.
//!
//! A workload's audits are queries that bypass the parts, so after such a *diversion* they may read
//! outdated values. For example, once `salt posts` sends increments to `posts_salts`, an audit of
//! `posts` misses them. The cluster's invariant checker passes the parts' events and the committed
//! changes to this module to learn when that has begun.
//!
//! The crate root defines *standby*, *salted* counters and their *sub-keys*.

use crate::hot::{SALT_TABLE_SUFFIX, salted_counter};
use crate::migration::Released;
use crate::{Payload, Redirected};
use alloc::string::String;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::Change;
use shardlab_workload::Diversion;

/// The diversion that a part's event announces: the promotion of a standby, or the end of a
/// migration's dual writes.
pub fn announced_by(event: &dyn Payload) -> Option<Diversion> {
    if let Some(redirected) = event.get::<Redirected>() {
        return Some(Diversion {
            table: String::from(&*redirected.from),
            column: None,
            side_table: None,
            reason: "the audit reads a table that a standby has replaced",
        });
    }
    event.get::<Released>()?.diversion()
}

/// The diversion that a committed change reveals, if it changes an existing sub-key of a salted
/// counter. The side table is recognised by its name and its columns.
pub fn shown_by(change: &Change, catalog: &Catalog) -> Option<Diversion> {
    // A new sub-key is zero, so its creation diverts nothing yet.
    let is_new_row = change.before.is_none();
    if is_new_row {
        return None;
    }
    let base = change.table.strip_suffix(SALT_TABLE_SUFFIX)?;
    let side = catalog.tables.get(&*change.table)?;
    salted_counter(side, base).map(|counter| Diversion {
        table: base.into(),
        column: Some(counter.name.clone()),
        side_table: Some(side.name.clone()),
        reason: "the audit reads a salted counter without the sub-keys in its `_salts` table",
    })
}
