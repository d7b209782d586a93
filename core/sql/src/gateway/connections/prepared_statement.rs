//! Prepared statements. Preparing stores only the text and the inferred types. Each execution is
//! parsed with its arguments, and then shares the plan cache with the statements that have literals.

use super::describe::ColumnDescription;
use crate::gateway::SessionContext;
use crate::gateway::queries::plan_cache::StatementForm;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::txn::Timestamp;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ParsedStatement;
use shardlab_sql_syntax::ast::Parameter;
use shardlab_sql_syntax::parse_with_parameters;
use shardlab_sql_syntax::statement::{Execute, Prepare, Statement};
use shardlab_sql_value::limits::MAX_SESSION_OBJECTS;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// The text of a statement, with the types of its parameters and result columns.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PreparedStatement {
    pub text: String,
    pub dialect: Dialect,
    /// The version of the catalog that the types were inferred from; zero if no table existed.
    pub schema_version: Timestamp,
    /// The type of each parameter, or `None` if no context determines it. The argument then acts as
    /// a literal would.
    pub parameter_types: Vec<Option<Type>>,
    /// Empty if the statement has no result set.
    pub columns: Vec<ColumnDescription>,
}

impl PreparedStatement {
    /// The statement with `arguments` for its parameters. Text is converted to a parameter's type
    /// when the statement runs.
    pub fn bind(&self, arguments: &[Value]) -> SqlResult<ParsedStatement> {
        let (expected, found) = (self.parameter_types.len(), arguments.len());
        if expected != found {
            let message = format!("wrong number of parameters: expected {expected}, found {found}");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        let parameters = self.parameter_types.iter().zip(arguments);
        let parameters =
            parameters.map(|(data_type, value)| Parameter::new(*data_type, Some(value.clone())));
        let bound = parse_with_parameters(&self.text, self.dialect, parameters.collect())?;
        Ok(ParsedStatement { template: bound.template, ..bound.statement.into() })
    }
}

/// A session's statements by name, shared by PREPARE and the wire protocol.
#[derive(Clone, Debug, Default)]
pub struct PreparedStatements(BTreeMap<String, Rc<PreparedStatement>>);

impl PreparedStatements {
    /// Stores a statement. Only the unnamed statement, whose name is empty, can be replaced. It
    /// is never refused, because a driver needs it for any query, even for DEALLOCATE.
    pub fn insert(&mut self, name: &str, statement: PreparedStatement) -> SqlResult<()> {
        if !name.is_empty() && self.0.contains_key(name) {
            let message = format!("prepared statement \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicatePreparedStatement, message));
        }
        if !name.is_empty() && self.0.len() >= MAX_SESSION_OBJECTS {
            let message = format!("session has {MAX_SESSION_OBJECTS} prepared statements");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        self.0.insert(name.into(), Rc::new(statement));
        Ok(())
    }

    pub fn get(&self, name: &str) -> SqlResult<Rc<PreparedStatement>> {
        self.0.get(name).cloned().ok_or_else(|| unknown_statement(name))
    }

    pub fn remove(&mut self, name: &str) -> SqlResult<()> {
        self.0.remove(name).map(drop).ok_or_else(|| unknown_statement(name))
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

fn unknown_statement(name: &str) -> SqlError {
    let message = format!("prepared statement \"{name}\" does not exist");
    SqlError::new(SqlState::InvalidSqlStatementName, message)
}

impl SessionContext<'_> {
    pub(crate) fn prepare_statement(&mut self, prepare: &Prepare) -> SqlResult<JobState> {
        let declared = prepare
            .parameter_types
            .iter()
            .map(|type_name| Ok(Some(self.gateway.catalog.resolve_type(type_name)?.data_type)));
        let declared = declared.collect::<SqlResult<Vec<_>>>()?;
        // The position of an error would be relative to the inner statement.
        let statement = self
            .describe(&prepare.text, &declared)
            .map_err(|error| error.with_span(prepare.name.span))?;
        self.session.statements.insert(&prepare.name.text, statement)?;
        Ok(command_complete("PREPARE"))
    }

    /// Fails if a schema change has invalidated the statement or altered its result columns.
    pub(crate) fn revalidate(&mut self, name: &str) -> SqlResult<Rc<PreparedStatement>> {
        let prepared = self.session.statements.get(name)?;
        let is_current = prepared.schema_version == self.gateway.catalog.version;
        // A statement that was prepared before the first schema change can refer to no table.
        let uses_no_table = prepared.schema_version == Timestamp::ZERO;
        if is_current || uses_no_table {
            return Ok(prepared);
        }
        let current = Rc::new(self.describe(&prepared.text, &prepared.parameter_types)?);
        if current.columns != prepared.columns {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "cached plan must not change result type",
            ));
        }
        self.session.statements.0.insert(name.into(), Rc::clone(&current));
        Ok(current)
    }

    /// Replaces EXECUTE with the statement that it runs, and `form` with that of this statement.
    pub(crate) fn expand_execute(
        &mut self,
        statement: Rc<Statement>,
        form: &mut Option<StatementForm>,
    ) -> SqlResult<Rc<Statement>> {
        match &*statement {
            Statement::Execute(execute) => {
                let bound = self.bind_execute(execute)?;
                *form = bound.template.map(StatementForm::Parsed);
                Ok(bound.statement.into())
            }
            Statement::Explain(options, inner) if let Statement::Execute(execute) = &**inner => Ok(
                Rc::new(Statement::Explain(*options, self.bind_execute(execute)?.statement.into())),
            ),
            _ => Ok(statement),
        }
    }

    fn bind_execute(&mut self, execute: &Execute) -> SqlResult<ParsedStatement> {
        let prepared = self.revalidate(&execute.name.text)?;
        let mut binder = self.binder();
        let arguments = execute.arguments.iter().enumerate().map(|(position, argument)| {
            let data_type = prepared.parameter_types.get(position).copied().flatten();
            binder.eval_argument(argument, data_type)
        });
        prepared.bind(&arguments.collect::<SqlResult<Vec<_>>>()?)
    }
}
