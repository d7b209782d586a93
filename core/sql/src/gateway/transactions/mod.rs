//! Transactions at the gateway: how one begins, obtains its snapshots, waits for locks and commits.
//!
//! The gateway coordinates a transaction, but the shards hold its locks, its writes and its
//! outcome, so another gateway can finish it after a crash. `transaction` defines the little that
//! the coordinator remembers. The other modules follow a transaction's life:
//!
//! 1. `control` interprets BEGIN, COMMIT, ROLLBACK and savepoints.
//! 2. `snapshot` obtains the transaction's ID and snapshots from the oracle. `local` lets a
//!    statement on a single shard do without the oracle.
//! 3. `lock_wait` acquires locks, and waits for those that are held. When a statement must know
//!    whether a holder is still running, `survey` finds out from all gateways.
//! 4. `commit` commits in one or two phases, or rolls back.
//!
//! `footprint` records the shards that were touched along the way, and `trace` the timestamps.

pub(super) mod commit;
pub(super) mod control;
pub(super) mod footprint;
mod leases;
pub(super) mod local;
pub(super) mod lock_wait;
pub(super) mod replan;
pub(super) mod snapshot;
pub(super) mod survey;
pub(super) mod trace;
pub(super) mod transaction;
