//! Transactions at the gateway: how one begins, obtains its snapshots, waits for locks and commits.

pub(super) mod commit;
pub(super) mod control;
pub(super) mod footprint;
pub(super) mod local;
pub(super) mod lock_wait;
pub(super) mod snapshot;
pub(super) mod survey;
pub(super) mod transaction;
