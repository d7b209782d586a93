//! Presents secondary indexes as a reader expects them: sorted, and pointing to their rows.
//!
//! The database stores a global index as one more table, but a reader must not take an entry for a
//! second copy of its row. An entry is therefore drawn as in the index of a book, such as `Ann → 1`.
//! The view model marks an index by the caption of its grid.

use shardlab_lab_sql::view::inspect::closeup::{CloseupView, Grid};

const LOCAL_CAPTION: &str = "local index";
const GLOBAL_CAPTION: &str = "global index";
/// Replaces `LOCAL_CAPTION` in a database of one shard, where "local" would mean nothing.
const UNSHARDED_CAPTION: &str = "index";

pub(super) fn is_index(grid: &Grid) -> bool {
    [LOCAL_CAPTION, GLOBAL_CAPTION, UNSHARDED_CAPTION].contains(&grid.caption.as_str())
}

/// Whether each entry's key is followed by its row's `id`, which is then drawn after an arrow.
pub(super) fn points_by_id(grid: &Grid) -> bool {
    is_index(grid) && grid.columns.get(1).is_some_and(|column| column.name == "id")
}

/// The grid's caption. That of a global index also names the key that places its entries.
pub(super) fn caption(grid: &Grid) -> String {
    if grid.caption != GLOBAL_CAPTION {
        return grid.caption.clone();
    }
    let keys = grid.columns.iter().filter(|column| column.is_shard_key);
    let names: Vec<_> = keys.map(|column| column.name.as_str()).collect();
    if names.is_empty() { grid.caption.clone() } else { format!("global, by {}", names.join(", ")) }
}

/// Sorts the entries of global indexes, which the model lists in the order of their insertion.
///
/// To fetch a row, the gateway sends its entry to the row's shard, as if for a join. That is a detail
/// of the planner, so a statement that is no join gets no trays while a global index exists.
pub(super) fn arrange(model: &mut CloseupView) {
    if let [database] = &mut model.shards[..] {
        let grids = database.tables.iter_mut().flatten();
        for index in grids.filter(|grid| grid.caption == LOCAL_CAPTION) {
            UNSHARDED_CAPTION.clone_into(&mut index.caption);
        }
    }
    let grids = model.shards.iter_mut().flat_map(|shard| shard.tables.iter_mut().flatten());
    let mut has_global_index = false;
    for index in grids.filter(|grid| grid.caption == GLOBAL_CAPTION) {
        has_global_index = true;
        index.rows.sort_by_cached_key(|entry| {
            let key = entry.cells.first().cloned().unwrap_or_default();
            (key.parse::<i64>().ok(), key)
        });
    }
    let is_join = model.statement.as_ref().is_some_and(|statement| statement.rows_sent.is_some());
    if has_global_index && !is_join {
        for shard in &mut model.shards {
            shard.traffic.join_inputs.clear();
        }
    }
}
