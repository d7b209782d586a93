//! Recognises the audits that cannot see what the workload writes.
//!
//! Audits go straight to the database, whereas the workload's statements pass through the parts of
//! the application. If a part sends the writes elsewhere, an audit of the original place reads
//! outdated values. For example, `select * from t where v < 0` finds nothing while the decrements
//! of `v` go to the sub-keys of a salted counter.

use super::ReadSet;
use crate::Workload;
use crate::workloads::AuditRound;
use alloc::string::String;
use shardlab_sql::catalog::Catalog;

/// A table or a column that no longer receives all of the workload's writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Diversion {
    pub table: String,
    /// `None` if the whole table is affected.
    pub column: Option<String>,
    /// A table with the missing writes, in a column of the same name. An audit that reads that
    /// column too sees everything.
    pub side_table: Option<String>,
    /// Tells the user why the audit proves nothing.
    pub reason: &'static str,
}

impl Diversion {
    /// Whether one of the workload's audit queries depends on outdated values. A query that is
    /// invalid under `catalog` does not, because it can only fail.
    pub(super) fn misleads(&self, workload: &Workload, catalog: &Catalog) -> bool {
        let queries = workload.audit(AuditRound::Final);
        queries.iter().filter_map(|query| ReadSet::of(query, catalog)).any(|read_set| {
            let reads = |table: &str| read_set.contains(table, self.column.as_deref());
            reads(&self.table) && !self.side_table.as_deref().is_some_and(reads)
        })
    }
}
