//! Owned, serializable data for the UI of the transaction isolation lab.
//!
//! Row and session names are `Arc<str>` throughout the lab so that view models can share them and
//! still be `Send`.
//!
//! The `Session` parameter is the running simulation, not a database session.

use crate::Process;
use crate::inspect::{self, DatabaseView};
use crate::workload::TxnWorkload;
use alloc::vec::Vec;
use shardlab_runtime::session::Session;

/// The history of one database up to the current time.
#[must_use]
pub fn database(session: &Session, cluster: usize) -> Option<DatabaseView> {
    inspect::database(session.lab_view::<Process>(cluster)?)
}

/// The history of every database up to the current time.
#[must_use]
pub fn databases(session: &Session) -> Vec<DatabaseView> {
    session.lab_views::<Process>().filter_map(inspect::database).collect()
}

/// Whether any database runs a generated workload.
#[must_use]
pub fn has_workload(session: &Session) -> bool {
    workloads(session).next().is_some()
}

/// The first Zipf exponent that the scenario specifies, in thousandths.
#[must_use]
pub fn zipf_thousandths(session: &Session) -> Option<u32> {
    workloads(session).find_map(|workload| workload.zipf_thousandths)
}

fn workloads(session: &Session) -> impl Iterator<Item = TxnWorkload> {
    session.lab_views::<Process>().filter_map(|view| view.spec.lab_spec.get::<Process>()?.workload)
}
