//! Recognises the audits that cannot see what the workload writes.
//!
//! Audits go straight to the database, whereas the workload's statements pass through the parts of
//! the application. If a part sends the writes elsewhere, an audit of the original place reads
//! outdated values. For example, `select * from t where v < 0` finds nothing while the decrements
//! of `v` go to the sub-keys of a salted counter.

use crate::Workload;
use crate::workloads::AuditRound;
use alloc::string::String;
use shardlab_sql::parse::find_identifier;

/// A table or a column that no longer receives all of the workload's writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Diversion {
    /// A table, or a view that may read it.
    pub table: String,
    /// `None` if the whole table is affected.
    pub column: Option<String>,
    /// A table with the missing writes. An audit that reads it too sees everything.
    pub side_table: Option<String>,
    /// Tells the user why the audit proves nothing.
    pub reason: &'static str,
}

impl Diversion {
    /// Whether one of the workload's audit queries may read outdated values.
    pub(super) fn misleads(&self, workload: &Workload) -> bool {
        workload.audit(AuditRound::Final).iter().any(|query| {
            let mentions = |name: &str| !find_identifier(query.sql(), name).is_empty();
            // Without a column, every column of the table is affected.
            let reads_diverted_data =
                mentions(&self.table) && self.column.as_deref().is_none_or(mentions);
            let reads_side_table = self.side_table.as_deref().is_some_and(mentions);
            reads_diverted_data && !reads_side_table
        })
    }
}
