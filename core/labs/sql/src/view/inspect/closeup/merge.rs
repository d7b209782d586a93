//! The part of a query that its gateway has to finish, because no shard sees all rows.

use alloc::string::String;
use serde::Serialize;
use shardlab_sql::Dialect;
use shardlab_sql::parse::ast::{Expr, ExprKind, QueryTerm, SelectItem};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::Statement;

/// How the gateway combines the shards' rows, apart from adding up partial aggregates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MergeStep {
    pub removes_duplicates: bool,
    /// The first term of ORDER BY, if that is a plain column.
    pub sort_column: Option<String>,
    pub is_descending: bool,
}

impl MergeStep {
    /// `None` unless `sql` is a plain SELECT.
    pub(crate) fn of(sql: &str) -> Option<Self> {
        let parsed = parse(sql, Dialect::Postgres).ok()?.pop()?;
        let Statement::Query(query) = &parsed.statement else { return None };
        let QueryTerm::Select(select) = &query.first else { return None };
        let has_distinct_aggregate = select.items.iter().any(|item| {
            matches!(item, SelectItem::Expr(Expr { kind: ExprKind::Call(call), .. }, _) if call.distinct)
        });
        let order = query.order_by.first();
        Some(Self {
            removes_duplicates: select.distinct || has_distinct_aggregate,
            sort_column: order.and_then(|order| match &order.expr.kind {
                ExprKind::Column { name, .. } => Some(name.text.clone()),
                _ => None,
            }),
            is_descending: order.is_some_and(|order| order.descending),
        })
    }
}
