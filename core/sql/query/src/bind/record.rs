//! Binds row constructors, whole-row references and field selection.
//!
//! A record is built by a call whose first argument is a *template*, a constant record that gives
//! the names and types of the fields. The other arguments are their values.
//!
//! `Type::Record` does not describe its fields, so a field can be selected only from an expression
//! that constructs the record. The selection is then resolved here: `(ROW(a, b)).f2` becomes `b`.

use super::array::composite_call;
use super::call_collector::CallCollector;
use super::scope::{ColumnVisibility, RowPresence, ScopeColumn, ScopeRelation};
use super::select::empty_wildcard_error;
use super::{Binder, CteScope, Scope};
use crate::plan::size::{NODE_BYTES, column_bytes};
use crate::plan::{ColumnSource, CompositeOp, Expr, Function, PlanExpr, WhenClause};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{self, CompositeExpr, ExprKind, Ident};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{Record, RecordColumn, SqlError, SqlResult, SqlState, Type, Value};

/// The name of a hidden column that stands for the whole row. No identifier matches it.
pub(super) const SCALAR_ROW: &str = "";

/// One field of a record that is being bound.
pub(super) struct RecordField {
    pub(super) name: String,
    pub(super) value: PlanExpr,
}

/// The fields of a constant record or of a constructor; `None` for any other expression.
fn known_fields(record: PlanExpr) -> Option<Vec<RecordField>> {
    match record {
        Expr::Literal(Value::Record(record)) => {
            let fields = record.fields.iter().zip(&*record.columns);
            let typed = fields.map(|(value, column)| RecordField {
                name: column.name.clone(),
                value: Expr::Cast(Expr::Literal(value.clone()).into(), column.data_type),
            });
            Some(typed.collect())
        }
        Expr::Call(Function::Composite(CompositeOp::Record), args) => {
            let mut args = args.into_iter();
            let Expr::Literal(Value::Record(template)) = args.next()? else { return None };
            let names = template.columns.iter().map(|column| column.name.clone());
            Some(names.zip(args).map(|(name, value)| RecordField { name, value }).collect())
        }
        _ => None,
    }
}

impl Binder<'_> {
    pub(super) fn make_record(&self, fields: Vec<RecordField>) -> PlanExpr {
        let column = |field: &RecordField| RecordColumn {
            name: field.name.clone(),
            data_type: self.infer_type(&field.value).unwrap_or(Type::Text),
        };
        // Holding the names as values keeps constructors that differ only in names unequal.
        let names = fields.iter().map(|field| Value::text(&field.name)).collect();
        let template = Record { columns: fields.iter().map(column).collect(), fields: names };
        let mut args = vec![Expr::Literal(Value::Record(template.into()))];
        args.extend(fields.into_iter().map(|field| field.value));
        composite_call(CompositeOp::Record, args)
    }

    /// Binds `ROW(…)`, whose fields are called `f1`, `f2` and so on.
    pub(super) fn bind_row(
        &mut self,
        items: &[ast::Expr],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let mut values = Vec::with_capacity(items.len());
        for item in items {
            match self.expand_record_star(item, scope, ctes, calls)? {
                Some(expanded) => values.extend(expanded.into_iter().map(|field| field.value)),
                None => values.push(self.bind_expr(item, scope, ctes, calls)?),
            }
        }
        let names = (1..).map(|number| format!("f{number}"));
        let fields = names.zip(values).map(|(name, value)| RecordField { name, value });
        Ok(self.make_record(fields.collect()))
    }

    /// The fields of `table.*` or `(record).*`; `None` for any other expression.
    pub(super) fn expand_record_star(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<Option<Vec<RecordField>>> {
        let ExprKind::Composite(composite) = &expr.kind else { return Ok(None) };
        let record = match &**composite {
            CompositeExpr::Field(record, None) => self.bind_expr(record, scope, ctes, calls)?,
            CompositeExpr::WholeRow(table) => match self.bind_whole_row(table, scope)? {
                value @ Expr::Column(_) => {
                    return Ok(Some(vec![RecordField { name: table.text.clone(), value }]));
                }
                record => record,
            },
            _ => return Ok(None),
        };
        self.record_fields(record, expr.span).map(Some)
    }

    /// A name that is not a column may refer to a whole row.
    pub(super) fn bind_column_or_row(
        &mut self,
        table: Option<&Ident>,
        name: &Ident,
        scope: &Scope<'_>,
    ) -> SqlResult<PlanExpr> {
        // In PostgreSQL a relation hides the outer ones of the same name, even if it lacks the
        // column. SQLite goes on to search those.
        if let Some(table) = table
            && !self.dialect.is_sqlite()
            && let Some(relation) = scope.relation(table)
            && relation.columns.iter().all(|column| column.name != name.text)
        {
            let level = Scope { relations: scope.level_of(table).relations.clone(), parent: None };
            return level.resolve(Some(table), name).map(|id| self.bind_named_column(id));
        }
        let is_relation =
            || table.is_none() && !self.dialect.is_sqlite() && scope.relation(name).is_some();
        match scope.resolve(table, name) {
            Err(error) if error.state == SqlState::UndefinedColumn && is_relation() => {
                self.bind_whole_row(name, scope)
            }
            resolved => resolved.map(|id| self.bind_named_column(id)),
        }
    }

    /// Binds the name of a relation as a record of all its columns.
    pub(super) fn bind_whole_row(&self, table: &Ident, scope: &Scope<'_>) -> SqlResult<PlanExpr> {
        let relation = scope.relation(table);
        let ScopeRelation { columns, presence, .. } =
            relation.ok_or_else(|| empty_wildcard_error(Some(table), table.span, scope))?;
        if let [_, ScopeColumn { name, id, .. }] = &columns[..]
            && name == SCALAR_ROW
        {
            return Ok(Expr::Column(*id));
        }
        let visible = columns.iter().filter(|column| column.visibility != ColumnVisibility::Hidden);
        let field_bytes = |column: &ScopeColumn| NODE_BYTES + column_bytes(&column.name);
        self.memory.charge(visible.clone().map(field_bytes).sum())?;
        let fields = visible.map(|column| RecordField {
            name: column.name.clone(),
            value: Expr::Column(column.id),
        });
        let record = self.make_record(fields.collect());
        if *presence == RowPresence::Always {
            return Ok(record);
        }
        // The row that an outer join pads is NULL, unlike a row whose fields are all NULL.
        let RowPresence::UnlessNull(marker) = *presence else {
            let feature =
                "a whole-row reference to an outer-joined subquery without a NOT NULL column";
            return Err(unsupported(feature).with_span(table.span));
        };
        let is_present = Expr::IsNull { operand: Expr::Column(marker).into(), negated: true };
        let arms = vec![WhenClause { when: is_present, then: record }];
        Ok(Expr::Case { operand: None, arms, otherwise: None })
    }

    /// Records that an outer join may pad `relations` with NULLs.
    pub(super) fn mark_null_extended(&mut self, relations: &mut [ScopeRelation]) {
        for relation in relations.iter_mut() {
            // The marker that an earlier join has chosen also reveals the padding of this one.
            if relation.presence == RowPresence::Always {
                relation.presence =
                    match relation.columns.iter().find(|column| self.is_never_null(column)) {
                        Some(marker) => RowPresence::UnlessNull(marker.id),
                        None => RowPresence::Unknown,
                    };
            }
        }
        // USING lets relations share a column, so all of them must choose their markers first.
        for column in relations.iter().flat_map(|relation| &relation.columns) {
            self.null_extended_columns.insert(column.id);
        }
    }

    /// Whether the column is declared NOT NULL, and no operator bound so far can make it NULL.
    fn is_never_null(&self, column: &ScopeColumn) -> bool {
        if self.null_extended_columns.contains(column.id)
            || self.grouping_set_columns.contains(column.id)
        {
            return false;
        }
        let source = self.columns[column.id as usize].source.as_ref();
        // The position after the table's columns is that of the row ID.
        source.is_some_and(|ColumnSource { table, position, .. }| {
            table.columns.get(*position).is_none_or(|definition| definition.not_null)
        })
    }

    fn record_fields(&self, record: PlanExpr, span: Span) -> SqlResult<Vec<RecordField>> {
        let data_type = self.infer_type(&record).unwrap_or(Type::Text);
        if data_type != Type::Record {
            let message = format!("type {} is not composite", data_type.name());
            return Err(SqlError::at(SqlState::WrongObjectType, span, message));
        }
        known_fields(record)
            .ok_or_else(|| unsupported("selecting a field of a computed record").with_span(span))
    }

    /// Binds `(record).field`. A `field` of `None` stands for `*`, which is not allowed here.
    pub(super) fn select_field(
        &self,
        record: PlanExpr,
        field: Option<&Ident>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let Some(field) = field else {
            return Err(unsupported("row expansion via \"*\" in this context").with_span(span));
        };
        let fields = self.record_fields(record, span)?;
        let mut matching = fields.into_iter().filter(|candidate| candidate.name == field.text);
        let found = matching.next();
        if matching.next().is_some() {
            let message = format!("column reference \"{}\" is ambiguous", field.text);
            return Err(SqlError::at(SqlState::AmbiguousColumn, field.span, message));
        }
        found.map(|found| found.value).ok_or_else(|| {
            let message = format!("could not identify column \"{}\" in record", field.text);
            SqlError::at(SqlState::UndefinedColumn, field.span, message)
        })
    }

    /// Binds `IS [NOT] NULL`, which on a record tests all its fields.
    pub(super) fn bind_null_test(&self, operand: PlanExpr, negated: bool) -> PlanExpr {
        if self.infer_type(&operand) == Some(Type::Record) {
            return composite_call(CompositeOp::FieldsAreNull { negated }, vec![operand]);
        }
        Expr::IsNull { operand: operand.into(), negated }
    }
}
