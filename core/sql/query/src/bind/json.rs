//! Binds `jsonb` subscripts and `json_to_record`, and rejects comparisons of `json`.
//!
//! Both constructs become calls of builtins. For example, `doc['a'][0]` is bound as
//! `jsonb_extract_path(doc, 'a', '0')`. Unlike `jsonb`, the type `json` is plain text without an
//! equality or an order, so PostgreSQL refuses to sort or group by it.

use super::call_collector::{CallCollector, ScalarContext};
use super::cast::cast_expr;
use super::from_clause::BoundFrom;
use super::scope::ScopeRelation;
use super::{Binder, CteScope, Scope};
use crate::functions::json::{jsonb, record};
use crate::plan::{ColumnId, Expr, Function, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{self, Ident, JsonRecords, SetKind, Subscript};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Array, SqlError, SqlResult, SqlState, Type, Value};

impl Binder<'_> {
    /// Binds `document[…]`, or the document after the assignment of `value` to that path.
    pub(super) fn bind_jsonb_subscripts(
        &mut self,
        document: PlanExpr,
        subscripts: &[Subscript],
        value: Option<&ast::Expr>,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let mismatch = || {
            SqlError::new(SqlState::DatatypeMismatch, "jsonb subscript must be an integer or text")
        };
        let mut args = vec![document];
        if let Some(value) = value {
            let bound = self.bind_expr(value, scope, ctes, calls)?;
            args.push(self.convert_for_assignment(
                bound,
                Type::Jsonb,
                "assigned value",
                value.span,
            )?);
        }
        for subscript in subscripts {
            let Subscript::Index(index) = subscript else { return Err(mismatch()) };
            let step = self.bind_expr(index, scope, ctes, calls)?;
            args.push(match self.infer_type(&step).unwrap_or(Type::Text) {
                // A path consists of strings. But an assignment keeps an integer as it is, because
                // `doc[0] = …` turns a NULL document into an array, and `doc['0'] = …` into an
                // object.
                Type::SmallInt | Type::Integer if value.is_some() => step,
                found if found.is_string() || matches!(found, Type::SmallInt | Type::Integer) => {
                    self.convert(step, Type::Text, index.span)?
                }
                _ => return Err(mismatch().with_span(index.span)),
            });
        }
        match value {
            Some(_) => Ok(Expr::Call(Function::Builtin(&jsonb::ASSIGN), args)),
            None => self.bind_builtin("jsonb_extract_path", args, Span::default()),
        }
    }

    /// Binds `json_to_record(…) AS t(columns)` or a variant, as a scan that yields the objects and
    /// a projection that extracts each column.
    pub(super) fn bind_json_records(
        &mut self,
        call: &JsonRecords,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let calls = &mut CallCollector::forbidden(ScalarContext::FromFunction);
        let document = self.bind_expr(&call.document, scope, ctes, calls)?;
        let document = self.convert_for_assignment(
            document,
            call.document_type,
            "argument",
            call.document.span,
        )?;
        let object = self.add_computed_column("value", &document);
        let args = vec![document, Expr::Literal(Value::Boolean(call.is_set))];
        let calls = vec![Expr::Call(Function::Builtin(&record::OBJECTS), args)];
        let operation = LogicalOp::FunctionScan { calls, with_ordinality: false };
        let objects = LogicalPlan { operation, columns: vec![object] };

        let fields = call
            .columns
            .iter()
            .map(|column| self.record_field(object, &column.name, &column.type_name));
        let fields = fields.collect::<SqlResult<Vec<_>>>()?;
        let names = call.columns.iter().map(|column| column.name.text.as_str());
        let columns: Vec<_> = names
            .clone()
            .zip(&fields)
            .map(|(name, field)| self.add_computed_column(name, field))
            .collect();
        let relation = ScopeRelation::new(Some(call.alias.text.clone()), names, &columns);
        let plan = LogicalPlan { operation: LogicalOp::Project(objects.into(), fields), columns };
        Ok(BoundFrom { plan, relations: vec![relation] })
    }

    /// Extracts the field `name` of `object` as text, and casts it to the column's type.
    fn record_field(
        &self,
        object: ColumnId,
        name: &Ident,
        type_name: &TypeName,
    ) -> SqlResult<PlanExpr> {
        let target = self.catalog.resolve_type(type_name)?;
        let element = target.data_type.element();
        let args = vec![
            Expr::Column(object),
            Expr::Literal(Value::text(&name.text)),
            // A type is not a value, so an empty array carries it to the builtin.
            Expr::Literal(Array::new(element.unwrap_or(target.data_type), Vec::new()).into()),
            Expr::Literal(Value::Boolean(element.is_some())),
        ];
        Ok(cast_expr(Expr::Call(Function::Builtin(&record::FIELD), args), target))
    }

    /// Fails if `plan` sorts, groups or deduplicates by a `json` value or an array of them.
    pub(super) fn reject_json_keys(&self, plan: &LogicalPlan) -> SqlResult<()> {
        let check_expr = |key: &PlanExpr| {
            reject_json_comparison(
                self.infer_type(key).map(|found| found.element().unwrap_or(found)),
            )
        };
        let check = |id: &ColumnId| check_expr(&Expr::Column(*id));
        let mut result = match &plan.operation {
            LogicalOp::Sort(_, keys) => keys.iter().try_for_each(|key| check(&key.column)),
            LogicalOp::DistinctOn(_, keys) => keys.iter().try_for_each(check),
            LogicalOp::Aggregate(aggregation) => {
                let order_keys = aggregation.calls.iter().flat_map(|call| &call.order_by);
                order_keys.map(|key| &key.expr).chain(&aggregation.keys).try_for_each(check_expr)
            }
            LogicalOp::Window(_, calls) => calls.iter().try_for_each(|call| {
                let order_exprs = call.order_by.iter().map(|key| &key.expr);
                order_exprs.chain(&call.partition_by).try_for_each(check_expr)
            }),
            LogicalOp::Recursive(cte) if !cte.union_all => plan.columns.iter().try_for_each(check),
            // UNION ALL is the only set operation that compares no rows.
            LogicalOp::Set(operator, _) if operator.all && operator.kind == SetKind::Union => {
                Ok(())
            }
            LogicalOp::Distinct(_) | LogicalOp::Set(..) => plan.columns.iter().try_for_each(check),
            _ => Ok(()),
        };
        plan.for_each_input(&mut |input| {
            result = result.clone().and_then(|()| self.reject_json_keys(input));
        });
        result
    }
}

/// Fails if an operand of a comparison has the type `json`.
pub(super) fn reject_json_comparison(operand: Option<Type>) -> SqlResult<()> {
    if operand != Some(Type::Json) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::UndefinedFunction, "type json has no comparison operators")
        .hint("cast to jsonb"))
}
