//! Online resharding: changing shard keys, splitting off a new logical shard, or merging two.
//!
//! All of these move rows between shards, and blocking all clients for the whole copy would take
//! too long. The gateway therefore copies the rows page by page while traffic continues. It then
//! replays later commits from the change feed until few remain, and verifies the copies by
//! checksum. Only the final *cut-over* holds back the keys that move: it replays the last changes
//! and publishes the new catalog, and each shard deletes the rows that no longer belong on it.
//!
//! For example, suppose `ALTER CLUSTER SPLIT SHARD s0` assigns row 7 to the new shard s4. The row
//! is copied to s4, but clients still use it on s0. If one of them updates it, the change feed
//! carries the new version to s4. After the cut-over, statements go to s4 and s0 has deleted the
//! row.
//!
//! The shards keep the copies under the number of the job, so another gateway can go on after a
//! crash. If the job is cancelled, garbage collection discards them.
//!
//! `plan` computes the new catalog and the tables whose rows may move. `copy` then takes the
//! job through its phases. Before the job exists, `medians` chooses where to split ranges.

pub(super) mod copy;
pub(super) mod medians;
pub(super) mod plan;
