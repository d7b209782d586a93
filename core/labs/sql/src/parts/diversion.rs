//! Recognises the moments at which a part begins to send the workload's writes to another place.
//!
//! A workload's audits bypass the parts, so from then on they may read outdated values.

use super::migration::Released;
use super::{Payload, Redirected};
use alloc::string::String;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::Change;
use shardlab_workload::Diversion;

/// The promotion of a standby, or the end of a migration's dual writes.
pub(crate) fn announced_by(event: &dyn Payload) -> Option<Diversion> {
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

/// An increment of a salted counter's sub-key.
pub(crate) fn shown_by(change: &Change, catalog: &Catalog) -> Option<Diversion> {
    let base = change.table.strip_suffix("_salts").filter(|_| change.before.is_some())?;
    let side = catalog.tables.get(&*change.table)?;
    let [_key, salt, counter] = &side.columns[..] else { return None };
    (salt.name == "salt").then(|| Diversion {
        table: base.into(),
        column: Some(counter.name.clone()),
        side_table: Some(side.name.clone()),
        reason: "the audit reads a salted counter without the sub-keys in its `_salts` table",
    })
}
