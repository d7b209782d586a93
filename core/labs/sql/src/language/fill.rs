//! The "Fill tables" command: a script that adds generated rows to the tables of a cluster.
//!
//! The new rows must fit the schema and the rows that exist already. `shardlab_sql_datagen`
//! therefore writes the script from a copy of the cluster (see `dry_run`), and the simulation
//! itself changes only when the script is added to the scenario.
//!
//! The tables of a workload are skipped. A workload *audits* its tables, for example by checking
//! that the balances of all accounts keep their sum, and extra rows would fail such a check.
//!
//! The crate root defines *workload*.

use crate::Process;
use crate::system::message::StatementRequest;
use crate::view::dry_run::copy_cluster;
use alloc::string::String;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::scanner::starts_with_keyword;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql_datagen::{FillScript, fill_script};

/// The client that runs the generated statements.
pub const CLIENT: &str = "loader";

/// The script for the present state of a cluster; `None` while a part of the cluster is down.
#[must_use]
pub fn script(session: &Session, cluster: usize) -> Option<FillScript> {
    let copy = copy_cluster(session.lab_view::<Process>(cluster)?, CLIENT)?;
    // Extra rows would break the workload's audits, so its tables are skipped with this reason.
    fill_script(copy.cluster, copy.session, |table| {
        is_workload_table(session, table).then_some("the workload loads and audits its rows")
    })
}

/// Whether a workload created the table. This covers all clusters, so a table is also skipped if
/// another cluster's workload has one of the same name.
fn is_workload_table(session: &Session, table: &str) -> bool {
    session.final_lab_views::<Process>().any(|view| {
        view.lab_metrics().is_some_and(|metrics| metrics.workload_tables.contains(table))
    })
}

/// The table that `request` creates, unless it comes from a `run` command of the scenario.
pub(crate) fn created_workload_table(request: &StatementRequest) -> Option<String> {
    if request.is_scripted || !starts_with_keyword(&request.text, &["create"]) {
        return None;
    }
    match parse(&request.text, Dialect::Postgres).ok()?.pop()?.statement {
        Statement::CreateTable(table) => Some(table.name.text),
        _ => None,
    }
}
