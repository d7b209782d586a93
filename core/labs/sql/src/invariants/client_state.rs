//! The state that a scripted client's connection keeps between transactions.

use crate::event::StatementOutcome;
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

#[derive(Clone, Debug, Default)]
pub(super) struct ClientState {
    /// The latest PREPARE of each name, with the version of the catalog at that time.
    statements: BTreeMap<String, (Rc<Prepare>, Timestamp)>,
    /// The client has set an isolation level outside BEGIN and SET TRANSACTION, so the statements
    /// of any block may share one snapshot.
    pub(super) may_keep_snapshot: bool,
}

impl ClientState {
    pub(super) fn observe(&mut self, statement: &Statement, outcome: &StatementOutcome) {
        // Only a successful statement carries the catalog.
        let Some(catalog) = &outcome.catalog else { return };
        match statement {
            Statement::Prepare(prepare) => {
                self.may_keep_snapshot |= names_isolation_setting(&prepare.text);
                let entry = (Rc::new(prepare.clone()), catalog.version);
                self.statements.insert(prepare.name.text.clone(), entry);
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
        let (prepare, catalog_version) = self.statements.get(&execute.name.text)?.clone();
        let untyped = PreparedStatement {
            text: prepare.text.clone(),
            dialect: Dialect::Postgres,
            parameter_types: vec![None; execute.arguments.len()],
            ..PreparedStatement::default()
        };
        let template = untyped.bind(&vec![Value::Null; execute.arguments.len()]).ok()?;
        Some(Rc::new(Prepared { prepare, template, catalog_version }))
    }
}

fn names_isolation_setting(sql: &str) -> bool {
    sql.to_ascii_lowercase().contains("transaction_isolation")
}
