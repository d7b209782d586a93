//! Refuses the schema changes that would leave the reader of a change feed with wrong rows.
//!
//! A feed reports the version history that transactions write. A job replaces or drops stored rows
//! without adding to that history, so a reader would never hear of it. For example, after
//! `ALTER amount TYPE bigint USING amount * 100`, a copy that follows the feed would keep the old
//! amounts, and nothing would tell it so.
//!
//! The check compares the rows before and after the change, and so needs no list of dangerous
//! statements. Widening `amount` without USING passes, and so does attaching an empty partition. A
//! reader that can do without some changes says so when it creates its feed (see [`FeedOmission`]).

use super::plan::{Plan, TableChange};
use crate::gateway::ddl::EditInputs;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::statement::FeedOmission;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Value};

/// Fails if the plan changes rows in a way that the reader of a feed has not agreed to miss.
pub(super) fn check_readers_miss_nothing(plan: &Plan, inputs: &EditInputs) -> SqlResult<()> {
    // The job itself rebuilds an asynchronous index, so the feed of one needs no protection.
    for (name, feed) in plan.base.feeds.iter().filter(|(_, feed)| !feed.is_for_index) {
        for TableChange { id, old, new } in &plan.changes {
            let (Some(old), Some(new)) = (old, new) else { continue };
            if old.name != feed.table {
                continue;
            }
            let old_rows = inputs.tables.get(id).map_or(&[][..], Vec::as_slice);
            let new_rows = plan.edit.rewritten.get(id);
            let changes_rows = new_rows.is_some_and(|rows| !look_alike(old, old_rows, new, rows));
            let expires_rows = old.first_time_partition() != new.first_time_partition();
            if (changes_rows && feed.omission != Some(FeedOmission::Rewrites))
                || (expires_rows && feed.omission != Some(FeedOmission::Expiry))
            {
                let message = format!(
                    "cannot add, remove or change rows of \"{}\" with DDL, because changefeed \
                     \"{name}\" would not report them",
                    old.name
                );
                return Err(SqlError::new(SqlState::FeatureNotSupported, message)
                    .hint("use INSERT, UPDATE or DELETE, or drop the changefeed first"));
            }
        }
    }
    Ok(())
}

/// Whether a feed's reader would have the same values before and after a rewrite. A feed reports
/// values as text, and its reader takes a new column to be NULL.
fn look_alike(old: &Table, old_rows: &[Row], new: &Table, new_rows: &[Row]) -> bool {
    let old_position = |id| old.columns.iter().position(|column| column.id == id);
    let old_positions: Vec<_> = new.columns.iter().map(|column| old_position(column.id)).collect();
    let old_by_id: BTreeMap<i64, &Row> = old_rows.iter().map(|row| (row_id(row), row)).collect();
    let text = |value: &Value| (!value.is_null()).then(|| value.to_text(Dialect::Postgres));
    let is_unchanged = |new_row: &Row| {
        old_by_id.get(&row_id(new_row)).is_some_and(|old_row| {
            old_positions.iter().zip(new_row.iter()).all(|(position, new_value)| {
                position.and_then(|position| text(&old_row[position])) == text(new_value)
            })
        })
    };
    old_rows.len() == new_rows.len() && new_rows.iter().all(is_unchanged)
}
