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

use crate::dry_run::copy_cluster;
use crate::{Message, Process, waterfall};
use alloc::collections::BTreeSet;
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
    let audited = workload_tables(session);
    fill_script(copy.cluster, copy.session, |table| {
        audited.contains(table).then_some("the workload loads and audits its rows")
    })
}

/// The tables that a workload created, as opposed to a `run` command of the scenario. This covers
/// all clusters, so a table is also skipped if another cluster's workload has one of the same name.
fn workload_tables(session: &Session) -> BTreeSet<String> {
    let sent_messages = session.timeline().trace().since(0).filter_map(waterfall::sent);
    let names = sent_messages.filter_map(|message| {
        let Message::Statement(request) = message else { return None };
        if request.is_scripted || !starts_with_keyword(&request.text, &["create"]) {
            return None;
        }
        let last_statement = parse(&request.text, Dialect::Postgres).ok()?.pop()?.statement;
        match last_statement {
            Statement::CreateTable(table) => Some(table.name.text),
            _ => None,
        }
    });
    names.collect()
}
