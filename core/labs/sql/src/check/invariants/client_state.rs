//! The state that a scripted client's connection keeps between transactions.
//!
//! Checking a statement can require knowledge of earlier ones. `execute q(1)` can only be replayed
//! with the text of `prepare q`, and a session's default isolation level decides how old a snapshot
//! may be. `results` keeps one [`ClientState`] for each client to remember both.

use crate::system::event::StatementOutcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use shardlab_sql::gateway::PreparedStatement;
use shardlab_sql::parse::statement::{Prepare, SessionCommand, Statement};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::{Dialect, Value};

/// The prepared statement behind an EXECUTE.
#[derive(Clone, Debug)]
pub(super) struct Prepared {
    pub(super) prepare: Rc<Prepare>,
    /// The statement with NULL for each parameter, which is enough to classify it.
    pub(super) template: Statement,
    /// The version of the catalog from which the parameters got their types.
    pub(super) catalog_version: Timestamp,
}

/// The prepared statements and the isolation setting of one scripted client.
#[derive(Clone, Debug, Default)]
pub(super) struct ClientState {
    /// The latest PREPARE of each name.
    statements: BTreeMap<String, Declaration>,
    /// The client has set an isolation level outside BEGIN and SET TRANSACTION, so the statements
    /// of any block may share one snapshot.
    pub(super) may_keep_snapshot: bool,
}

/// A PREPARE, and the version of the catalog at that time.
#[derive(Clone, Debug)]
struct Declaration {
    prepare: Rc<Prepare>,
    catalog_version: Timestamp,
}

impl ClientState {
    /// Notes the effect of a completed statement on the connection.
    pub(super) fn observe(&mut self, statement: &Statement, outcome: &StatementOutcome) {
        // Only a successful statement carries the catalog.
        let Some(catalog) = &outcome.catalog else { return };
        match statement {
            Statement::Prepare(prepare) => {
                self.may_keep_snapshot |= names_isolation_setting(&prepare.text);
                let declaration = Declaration {
                    prepare: Rc::new(prepare.clone()),
                    catalog_version: catalog.version,
                };
                self.statements.insert(prepare.name.text.clone(), declaration);
            }
            Statement::Session(SessionCommand::SetCharacteristics(modes)) => {
                self.may_keep_snapshot |= modes.level.is_some();
            }
            Statement::Session(SessionCommand::Set { name, .. }) => {
                self.may_keep_snapshot |= name.text.ends_with("transaction_isolation");
            }
            // A query can change the level with `set_config`.
            Statement::Query(_) | Statement::Execute(_) => {
                self.may_keep_snapshot |= names_isolation_setting(&outcome.text);
            }
            _ => {}
        }
    }

    /// `None` unless `statement` executes a known prepared statement.
    pub(super) fn prepared_for(&self, statement: &Statement) -> Option<Rc<Prepared>> {
        let Statement::Execute(execute) = statement else { return None };
        let Declaration { prepare, catalog_version } =
            self.statements.get(&execute.name.text)?.clone();
        let untyped = PreparedStatement {
            text: prepare.text.clone(),
            dialect: Dialect::Postgres,
            parameter_types: vec![None; execute.arguments.len()],
            ..PreparedStatement::default()
        };
        let template = untyped.bind(&vec![Value::Null; execute.arguments.len()]).ok()?.statement;
        Some(Rc::new(Prepared { prepare, template, catalog_version }))
    }
}

fn names_isolation_setting(sql: &str) -> bool {
    sql.to_ascii_lowercase().contains("transaction_isolation")
}
