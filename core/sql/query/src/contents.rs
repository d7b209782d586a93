//! Enumerates the user data in plans and definitions, for checkers that trace where it goes.
//!
//! Data does not only live in rows. For example, an email address can also appear as a constant in
//! a filter, a column default, a view or the bound of a shard. The functions here walk those
//! structures and pass each such value to a [`ValueVisitor`].

use crate::catalog::{Catalog, Table};
use crate::executor::{PhysicalExpr, PhysicalPlan};
use crate::partitions::{Bound, RangeValue};
use crate::storage::{ShardingRule, Split};
use crate::types::UserTypeKind;
use shardlab_sql_syntax::ast::ExprKind;
use shardlab_sql_syntax::{Node, walk};
use shardlab_sql_value::Value;

/// Receives a whole row with the name of its table or index, or other values without a name.
pub type ValueVisitor<'v> = &'v mut dyn FnMut(Option<&str>, &[Value]);

fn visit_constant(expr: &PhysicalExpr, visit: ValueVisitor<'_>) {
    match expr {
        PhysicalExpr::Literal(value) => visit(None, core::slice::from_ref(value)),
        PhysicalExpr::InKeys(_, keys) => keys.keys().for_each(|key| visit(None, key)),
        _ => {}
    }
}

/// Visits the constants of a plan.
pub fn visit_constants(plan: &PhysicalPlan, visit: ValueVisitor<'_>) {
    plan.for_each_expr(&mut |expr| visit_constant(expr, visit));
}

/// Visits the constants of an expression that has no subqueries.
pub fn visit_expr(expr: &PhysicalExpr, visit: ValueVisitor<'_>) {
    visit_constant(expr, visit);
    expr.for_each_child(&mut |child| visit_expr(child, visit));
}

/// Visits the literals of a definition that is stored as a syntax tree, such as a view.
fn visit_syntax(root: Node<'_>, visit: ValueVisitor<'_>) {
    walk(root, &mut |node| {
        if let Node::Expr(expr) = node
            && let ExprKind::Literal(value) = &expr.kind
        {
            visit(None, core::slice::from_ref(value));
        }
    });
}

/// Visits the values at which a sharding rule divides the rows.
fn visit_bounds(rule: &ShardingRule, visit: ValueVisitor<'_>) {
    match rule {
        ShardingRule::Range(bounds) | ShardingRule::List(bounds) => {
            bounds.iter().for_each(|values| visit(None, values));
        }
        ShardingRule::Subpartitioned(rules) => {
            visit_bounds(&rules.outer, visit);
            visit_bounds(&rules.inner, visit);
        }
        ShardingRule::Split(split) => visit_bounds(&split.declared, visit),
        _ => {}
    }
}

/// Visits the constants in the definition of a table.
pub fn visit_definition(table: &Table, visit: ValueVisitor<'_>) {
    for column in &table.columns {
        visit_expr(&column.default.expr, visit);
        column.generated.iter().for_each(|expr| visit_expr(expr, visit));
    }
    table.checks.iter().for_each(|check| visit_expr(&check.condition.expr, visit));
    for index in &table.indexes {
        index.key_exprs.iter().for_each(|expr| visit_expr(expr, visit));
        index.predicate.iter().for_each(|predicate| visit_expr(&predicate.condition, visit));
    }
    visit_bounds(&table.sharding.rule, visit);
    for partition in table.partitions.partitions.values() {
        match &partition.bound {
            Bound::List(values) => visit(None, values),
            Bound::Range(from, to) => {
                for bound in from.iter().chain(to) {
                    if let RangeValue::Finite(value) = bound {
                        visit(None, core::slice::from_ref(value));
                    }
                }
            }
            Bound::Hash { .. } | Bound::Default => {}
        }
    }
}

impl Catalog {
    /// Visits the constants in all definitions, such as those of views, checks and shard bounds.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.tables.values().for_each(|table| visit_definition(table, visit));
        self.views.values().for_each(|view| visit_syntax(Node::Query(&view.query), visit));
        for user_type in self.types.values() {
            match &user_type.kind {
                UserTypeKind::Enum(labels) => {
                    labels
                        .values
                        .iter()
                        .for_each(|value| visit(None, &[Value::text(&value.label)]));
                }
                UserTypeKind::Domain(domain) => {
                    domain.default.iter().for_each(|expr| visit_syntax(Node::Expr(expr), visit));
                    domain.checks.iter().for_each(|check| visit_expr(&check.condition, visit));
                }
            }
        }
        for split in &self.layout.splits {
            split.ranges().iter().for_each(|range| visit(None, &range.start));
            if let Split::Tenant { value, .. } = split {
                visit(None, core::slice::from_ref(value));
            }
        }
    }
}
