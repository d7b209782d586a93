//! A row with its versions.

use super::access::VersionId;
use super::{Key, TransactionId, Value};
use smallvec::SmallVec;

/// One version of a row; a row that is deleted has no value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) value: Option<Value>,
    pub(super) by: TransactionId,
    /// Rows are gone through in the order in which their versions were written.
    pub(super) place: VersionId,
}

/// Which row: its key, and the how manieth of that key it is. Who adds a row again whose deletion an old snapshot does
/// not show has two of them.
pub(super) type RowId = (Key, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    /// The oldest first; the two that most rows have at most stand in the row itself.
    pub(super) versions: SmallVec<[Version; 2]>,
    /// Who holds it without having written it, and since when in the order of versions.
    pub(super) held: Option<(TransactionId, VersionId)>,
}
