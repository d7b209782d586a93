//! Finds the parameter and result types of a statement by planning it without arguments.
//!
//! A client that prepares a statement needs these types before it sends any values. Planning
//! records in each parameter the type that its context requires, and the plan is then discarded. In
//! `UPDATE t SET balance = $1`, for example, `$1` takes the type of `balance`.

use crate::gateway::dml::plan::Continuation;
use crate::gateway::dml::write::WriteOptions;
use crate::gateway::queries::change_feed::FETCH_COLUMNS;
use crate::gateway::state::JobState;
use crate::gateway::{PreparedStatement, SessionContext};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::bind::{SubstatementMode, Substatements, writing_cte};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::plan::{ColumnId, ColumnInfo};
use shardlab_sql_syntax::ast::{Expr, Parameter, QueryTerm, SelectItem};
use shardlab_sql_syntax::cursor::CursorCommand;
use shardlab_sql_syntax::statement::{Assignment, Insert, SessionCommand, Statement};
use shardlab_sql_syntax::{ParameterizedStatement, parse_with_parameters};
use shardlab_sql_value::{SqlResult, Type};

/// A result column as the client is told of it, like a field of PostgreSQL's `RowDescription`.
/// Unlike the binder's `ResultColumn`, it always has a type (see `column_types`).
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDescription {
    pub name: String,
    pub data_type: Type,
}

impl ColumnDescription {
    #[must_use]
    pub fn new(name: &str, data_type: Type) -> Self {
        Self { name: name.into(), data_type }
    }
}

/// The result columns of a planned statement, as two parallel lists.
#[derive(Clone, Copy, Default)]
pub(crate) struct ColumnLists<'s> {
    pub(crate) names: &'s [String],
    /// May go on beyond `names`, for hidden columns that the client does not receive.
    pub(crate) types: &'s [Type],
}

impl ColumnLists<'_> {
    /// The columns that the client receives.
    pub(super) fn to_columns(self) -> Vec<ColumnDescription> {
        let columns = self.names.iter().zip(self.types);
        columns.map(|(name, data_type)| ColumnDescription::new(name, *data_type)).collect()
    }
}

/// The types of `columns`. As in PostgreSQL, an unknown type resolves to TEXT.
pub(crate) fn column_types(columns: &[ColumnId], column_info: &[ColumnInfo]) -> Vec<Type> {
    let data_type = |id: &ColumnId| column_info.get(*id as usize)?.data_type;
    columns.iter().map(|id| data_type(id).unwrap_or(Type::Text)).collect()
}

impl WriteOptions {
    fn result_columns(&self) -> ColumnLists<'_> {
        let Some(returning) = &self.returning else { return ColumnLists::default() };
        ColumnLists { names: &returning.output_names, types: &returning.output_types }
    }
}

impl JobState {
    /// The result columns of a statement that has just been planned.
    pub(crate) fn result_columns(&self) -> ColumnLists<'_> {
        match self {
            Self::Done(reply) => ColumnLists { names: &reply.columns, types: &reply.column_types },
            Self::Insert(insert) => insert.options.result_columns(),
            Self::Read(read, next) => match next.final_consumer() {
                Continuation::Return(names) => ColumnLists { names, types: &read.column_types },
                Continuation::LockingSelect(select) => {
                    ColumnLists { names: &select.column_names, types: &read.column_types }
                }
                Continuation::Insert { options, .. }
                | Continuation::Update { options, .. }
                | Continuation::Delete(_, options) => options.result_columns(),
                _ => ColumnLists::default(),
            },
            _ => ColumnLists::default(),
        }
    }
}

impl SessionContext<'_> {
    /// Parses one statement and infers its types. `declared` gives the types of any leading
    /// parameters.
    pub(crate) fn describe(
        &mut self,
        text: &str,
        declared: &[Option<Type>],
    ) -> SqlResult<PreparedStatement> {
        self.reset_memory()?;
        let dialect = self.gateway.settings.dialect;
        let declared = declared
            .iter()
            .map(|data_type| Parameter::new(data_type.map(Type::without_precision), None));
        let ParameterizedStatement { statement, parameters, .. } =
            parse_with_parameters(text, dialect, declared.collect())?;
        // The syntax tree shares these parameters, and planning stores their types in them.
        let parameter_types =
            || parameters.iter().map(|parameter| parameter.data_type.get()).collect::<Vec<_>>();
        let initial_types = parameter_types();
        let mut columns = self.describe_statement(&statement)?;
        // A result column may use a parameter before the context that determines its type.
        if !columns.is_empty() && parameter_types() != initial_types {
            columns = self.describe_statement(&statement)?;
        }
        Ok(PreparedStatement {
            text: text.into(),
            dialect,
            parameter_types: parameter_types(),
            schema_version: self.gateway.catalog.version,
            columns,
        })
    }

    fn describe_statement(&mut self, statement: &Statement) -> SqlResult<Vec<ColumnDescription>> {
        match statement {
            Statement::Query(_)
            | Statement::Insert(_)
            | Statement::Update(_)
            | Statement::Delete(_)
            | Statement::ShowColumns(_)
            | Statement::ShowTables
            | Statement::ShowSnapshot
            | Statement::Session(SessionCommand::Show(_)) => self.describe_by_planning(statement),
            Statement::Job(shardlab_sql_syntax::statement::JobCommand::Show) => {
                Ok(crate::gateway::jobs::job_columns())
            }
            Statement::Explain(_, inner) => {
                // The inner statement determines the parameter types, but not the result.
                self.describe_statement(inner)?;
                Ok(vec![ColumnDescription::new("plan", Type::Text)])
            }
            Statement::Session(SessionCommand::Cursor(command)) => match command {
                CursorCommand::Declare { query, .. } => {
                    self.describe_statement(query)?;
                    Ok(Vec::new())
                }
                CursorCommand::Fetch(name, _) => {
                    Ok(self.session.cursors.columns(&name.text).unwrap_or_default())
                }
                _ => Ok(Vec::new()),
            },
            Statement::OnShard(_, inner) => self.describe_statement(inner),
            Statement::Execute(execute) => {
                Ok(self.session.statements.get(&execute.name.text)?.columns.clone())
            }
            Statement::FetchChanges { .. } => {
                Ok(FETCH_COLUMNS.map(|name| ColumnDescription::new(name, Type::Text)).into())
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Plans the data-modifying CTEs, which may determine parameter types too, and then the
    /// statement. Returns the statement's result columns.
    fn describe_by_planning(&mut self, statement: &Statement) -> SqlResult<Vec<ColumnDescription>> {
        let ctes = statement.ctes();
        let writes: Vec<_> =
            (0..ctes.len()).filter_map(|position| writing_cte(ctes, position)).collect();
        for write in &writes {
            self.infer_assigned_parameters(write);
            self.plan_without_effects(write)?;
        }
        self.infer_assigned_parameters(statement);
        let state = self.plan_without_effects(statement)?;
        Ok(state.result_columns().to_columns())
    }

    /// Plans a statement that will not run. Undoes any `set_config`, and ignores requests for
    /// substatements.
    fn plan_without_effects(&mut self, statement: &Statement) -> SqlResult<JobState> {
        let (variables, options) = (Rc::clone(&self.session.variables), self.session.options);
        let saved_count = self.session.saved_variables.len();
        // Writing CTEs are accepted only in a compound statement.
        self.session.txn.compound.get_or_insert_default();
        self.gateway.catalog.substatements.mode = SubstatementMode::Run;
        let state = self.plan_statement(statement);
        self.session.txn.compound = None;
        self.gateway.catalog.substatements = Substatements::default();
        self.session.saved_variables.truncate(saved_count);
        self.session.variables = variables;
        self.session.options = options;
        state
    }

    /// A parameter that is assigned to a column takes the column's type.
    fn infer_assigned_parameters(&self, statement: &Statement) {
        match statement {
            Statement::Insert(insert) if let Ok(table) = self.resolve_target(&insert.table) => {
                infer_inserted(&table, insert);
            }
            Statement::Update(update) if let Ok(table) = self.resolve_target(&update.table) => {
                infer_assigned(&table, &update.assignments);
            }
            _ => {}
        }
    }
}

fn infer_from_column(table: &Table, position: Option<usize>, expr: &Expr) {
    if let Some(column) = position.and_then(|position| table.columns.get(position)) {
        expr.infer_parameter(column.data_type);
    }
}

fn infer_assigned(table: &Table, assignments: &[Assignment]) {
    for Assignment { column: name, value: expr } in assignments {
        infer_from_column(table, table.column_position(&name.text), expr);
    }
}

/// Types the parameters that an INSERT stores directly: in VALUES, a select list or DO UPDATE.
fn infer_inserted(table: &Table, insert: &Insert) {
    let infer = |(index, expr): (usize, &Expr)| {
        // Without a column list, the values go into the table's columns in order.
        let position =
            insert.columns.get(index).map_or(Some(index), |name| table.column_position(&name.text));
        infer_from_column(table, position, expr);
    };
    match insert.rows.as_ref().map(|query| &query.first) {
        Some(QueryTerm::Values(rows, _)) => {
            rows.iter().flat_map(|row| row.iter().enumerate()).for_each(infer);
        }
        Some(QueryTerm::Select(select)) => {
            // A `*` stands for an unknown number of columns, so later items have no known position.
            let exprs = select.items.iter().map_while(|item| match item {
                SelectItem::Expr(expr, _) => Some(expr),
                _ => None,
            });
            exprs.enumerate().for_each(infer);
        }
        _ => {}
    }
    if let Some(do_update) =
        insert.on_conflict.as_ref().and_then(|clause| clause.do_update.as_ref())
    {
        infer_assigned(table, &do_update.assignments);
    }
}
