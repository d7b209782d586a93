//! Generates queries with given output types.
//!
//! `expand` picks one of several semicolon-separated templates and fills in its placeholders: `$i`
//! integer, `$n` numeric, `$t` text, `$d` date and `$c` condition. `$x` is an expression and `$v` a
//! column of the requested type. A `Scope` lists the visible columns as (`alias.name`, type).
//!
//! `outer` holds the enclosing query's columns, for correlated subqueries, and `depth` is the
//! nesting still allowed. Every table has the columns `a` and `b`. Repeating an entry in `choose`
//! makes it more likely.

use super::{ExprType, Scope, ScopeColumn, StatementGenerator, TABLES, columns};
use crate::random::GeneratedQuery;

/// Window definitions, the first one empty, whose results do not depend on the order of tied rows.
const WINDOWS: &str = "; PARTITION BY $v; PARTITION BY $v, $v ORDER BY $n DESC; ORDER BY $t, $v NULLS FIRST; \
    PARTITION BY $t ORDER BY $v RANGE BETWEEN 1 PRECEDING AND 1 FOLLOWING; \
    ORDER BY $d GROUPS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES";

/// An item of a FROM clause, and the columns that it brings into scope.
pub(super) struct TableSource {
    pub(super) sql: String,
    pub(super) columns: Vec<ScopeColumn>,
}

impl StatementGenerator {
    pub fn next_query(&mut self) -> GeneratedQuery {
        self.alias_count = 0;
        let types: Vec<ExprType> = (0..=self.rng.below(3)).map(|_| self.random_type()).collect();
        self.query(&types, /* outer */ &[], /* depth */ 2)
    }

    fn query(&mut self, types: &[ExprType], outer: &Scope, depth: u32) -> GeneratedQuery {
        let mut sql = self.select(types, outer, depth);
        while self.percent_chance(15) {
            let (operator, quantifier) = (
                self.choose(&["UNION", "UNION", "EXCEPT", "INTERSECT"]),
                self.choose(&["", " ALL"]),
            );
            sql += &format!(" {operator}{quantifier} {}", self.select(types, outer, depth.min(1)));
        }
        let is_ordered = self.percent_chance(35);
        if is_ordered {
            // Sorting by every column makes the result of LIMIT and OFFSET deterministic.
            let sort_key =
                |position| format!("{position}{}", self.choose(&["", " DESC", " NULLS FIRST"]));
            sql += &format!(
                " ORDER BY {}",
                (1..=types.len()).map(sort_key).collect::<Vec<_>>().join(", ")
            );
            sql += self.choose(&["", " LIMIT 1", " LIMIT 5", " LIMIT 3 OFFSET 2", " OFFSET 1"]);
        }
        GeneratedQuery { sql, is_ordered }
    }

    /// A base or derived table, and its columns. A derived one may refer to `lateral_scope`.
    pub(super) fn table_source(&mut self, lateral_scope: &Scope, depth: u32) -> TableSource {
        let alias = self.fresh_alias();
        if depth == 0 || self.percent_chance(75) {
            return TableSource {
                sql: format!("{} AS {alias}", self.choose(&TABLES)),
                columns: columns(&alias),
            };
        }
        let types = [ExprType::Integer, ExprType::Integer, self.random_type()];
        let query = self.query(&types, lateral_scope, depth - 1).sql;
        let local_scope = ["a", "b", "c"]
            .iter()
            .map(|name| format!("{alias}.{name}"))
            .zip(types)
            .map(|(name, ty)| ScopeColumn { name, ty })
            .collect();
        let lateral = if lateral_scope.is_empty() { "" } else { "LATERAL " };
        TableSource {
            sql: format!("{lateral}({query}) AS {alias} (a, b, c)"),
            columns: local_scope,
        }
    }

    /// An equijoin condition, sometimes with a residual predicate.
    pub(super) fn join_condition(&mut self, left: &Scope, right: &Scope) -> String {
        let mut choose_alias = |scope: &Scope| {
            let ScopeColumn { name: qualified_name, .. } = self.choose(scope);
            qualified_name.split('.').next().unwrap_or_default().to_owned()
        };
        let (lhs, rhs) = (choose_alias(left), choose_alias(right));
        let ty = self.random_type();
        let equality = match self.rng.below(6) {
            0 | 1 => format!("{lhs}.a = {rhs}.a AND {rhs}.b = {lhs}.b"),
            2 => format!("{lhs}.a = {rhs}.b AND {lhs}.b = {rhs}.a"),
            3 => format!("{lhs}.a = {rhs}.a"),
            _ => format!("{} = {}", self.column(ty, left), self.column(ty, right)),
        };
        if self.percent_chance(25) {
            format!("{equality} AND {}", self.condition(&[left, right].concat(), /* depth */ 0))
        } else {
            equality
        }
    }

    fn aggregate(&mut self, ty: ExprType, scope: &Scope, is_window: bool) -> String {
        let templates = match ty {
            ExprType::Integer if is_window => "count(*); count($t); rank(); dense_rank(); max($x)",
            ExprType::Integer => {
                "count(*); count($t); count(DISTINCT $n); min($x); count(*) FILTER (WHERE $c)"
            }
            ExprType::Numeric if is_window => "sum($x); min($x) FILTER (WHERE $c)",
            ExprType::Numeric => {
                "sum($x); sum(DISTINCT $x); sum($i)::numeric; round(avg($i), 4); round(var_pop($x), 4)"
            }
            _ => "min($x); max($x)",
        };
        self.expand(templates, ty, scope, /* depth */ 0)
    }

    pub(super) fn select(&mut self, types: &[ExprType], outer: &Scope, depth: u32) -> String {
        let TableSource { sql: mut clauses, columns: mut local_scope } =
            self.table_source(/* lateral_scope */ &[], depth);
        for _ in 0..self.rng.below(u64::from(depth) + 1) {
            let operator =
                self.choose(&["INNER", "INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"]);
            let is_lateral = matches!(operator, "INNER" | "LEFT") && self.percent_chance(40);
            let TableSource { sql: source, columns: joined_columns } =
                self.table_source(if is_lateral { &local_scope } else { &[] }, depth);
            clauses += &format!(
                " {operator} JOIN {source} ON {}",
                self.join_condition(&local_scope, &joined_columns)
            );
            local_scope.extend(joined_columns);
        }
        let full_scope = [&local_scope, outer].concat();
        if !outer.is_empty() && self.percent_chance(50) {
            clauses += &format!(" WHERE {}", self.join_condition(outer, &local_scope));
        } else if self.percent_chance(65) {
            clauses += &format!(" WHERE {}", self.condition(&full_scope, depth));
        }
        let is_grouped = self.percent_chance(30);
        let group_keys: Vec<_> =
            (0..self.rng.below(4)).map(|_| self.choose(&local_scope)).collect();
        let item = |ty: &ExprType| match is_grouped {
            true if !group_keys.is_empty() && self.percent_chance(40) => {
                self.column(*ty, &group_keys)
            }
            true => self.aggregate(*ty, &local_scope, /* is_window */ false),
            false if self.percent_chance(10) => {
                let call = self.aggregate(*ty, &local_scope, /* is_window */ true);
                format!(
                    "{call} OVER ({})",
                    self.expand(WINDOWS, ExprType::Integer, &local_scope, /* depth */ 0)
                )
            }
            false => self.expression(*ty, &full_scope, depth),
        };
        let items = types.iter().map(item).collect::<Vec<_>>().join(", ");
        if is_grouped && !group_keys.is_empty() {
            clauses += &format!(
                " GROUP BY {}",
                group_keys.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(", ")
            );
            clauses += self.choose(&["", "", " HAVING count(*) > 1"]);
        }
        format!(
            "SELECT {}{items} FROM {clauses}",
            if self.percent_chance(15) { "DISTINCT " } else { "" }
        )
    }
}
