//! The titles of the cards, which a lesson can change with `# closeup: name gateway VTGate`.
//!
//! A title must not use a term before the lesson has introduced it. While one shard holds all the
//! rows, it is therefore called "Database", and becomes "Shard 0" only when the rows are divided.

use shardlab_lab_sql::view::inspect::closeup::{CloseupView, RowState, ShardCard};
use shardlab_ui::closeup::{CloseupOptions, is_hidden};

pub(super) fn gateway_title(scenario: &str) -> &str {
    CloseupOptions::parse(scenario).gateway_name.unwrap_or("Gateway")
}

/// A database that is not sharded has no shard number.
pub(super) fn shard_title(scenario: &str, model: &CloseupView, id: usize) -> String {
    let name = CloseupOptions::parse(scenario).shard_name;
    if model.shards.len() == 1 {
        name.unwrap_or("Database").to_owned()
    } else if has_spare_nodes(scenario, model) {
        let is_in_use = model.shards.iter().any(|shard| shard.id == id && serves_rows(shard));
        if is_in_use { "Database" } else { "Spare node" }.to_owned()
    } else {
        format!("{} {id}", name.unwrap_or("Shard"))
    }
}

/// Whether the scenario says `hide unused-ranges`, and one shard still serves all the rows.
pub(super) fn has_spare_nodes(scenario: &str, model: &CloseupView) -> bool {
    is_hidden(scenario, "unused-ranges")
        && model.shards.iter().filter(|shard| serves_rows(shard)).count() <= 1
}

fn serves_rows(shard: &ShardCard) -> bool {
    let mut rows = shard.tables.iter().flatten().flat_map(|table| &table.rows);
    rows.any(|row| row.state != RowState::Imported)
}
