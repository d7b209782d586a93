//! Schema changes: planning the edit of the catalog, and applying it to all shards at once.

pub(super) mod schema_change;
pub(super) mod schema_edit;
pub(super) mod sharding;
pub(super) mod temporary;
pub(super) mod time_partitions;
pub(super) mod type_change;
pub(super) mod user_types;
pub(super) mod views_and_indexes;
