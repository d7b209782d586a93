//! Enumerates the user data in messages and stores, for checkers that trace where it goes.

use super::{
    Change, LockTarget, SchemaOp, ShardRequest, ShardResponse, ShardStore, ShardingRule, Split,
    TransferBatch,
};
use crate::Settings;
use crate::catalog::{Catalog, Table};
use crate::executor::{PhysicalExpr, PhysicalPlan};
use crate::metadata::MetadataRequest;
use crate::parse::ast::ExprKind;
use crate::parse::{Node, walk};
use crate::partitions::{Bound, RangeValue};
use crate::types::UserTypeKind;
use crate::value::Value;

/// Receives a whole row with the name of its table or index, or other values without a name.
pub type ValueVisitor<'v> = &'v mut dyn FnMut(Option<&str>, &[Value]);

fn visit_constant(expr: &PhysicalExpr, visit: ValueVisitor<'_>) {
    match expr {
        PhysicalExpr::Literal(value) => visit(None, core::slice::from_ref(value)),
        PhysicalExpr::InKeys(_, keys) => keys.keys().for_each(|key| visit(None, key)),
        _ => {}
    }
}

fn visit_constants(plan: &PhysicalPlan, visit: ValueVisitor<'_>) {
    plan.for_each_expr(&mut |expr| visit_constant(expr, visit));
}

/// Visits the constants of an expression that has no subqueries.
pub(crate) fn visit_expr(expr: &PhysicalExpr, visit: ValueVisitor<'_>) {
    visit_constant(expr, visit);
    expr.for_each_child(&mut |child| visit_expr(child, visit));
}

fn visit_syntax(root: Node<'_>, visit: ValueVisitor<'_>) {
    walk(root, &mut |node| {
        if let Node::Expr(expr) = node
            && let ExprKind::Literal(value) = &expr.kind
        {
            visit(None, core::slice::from_ref(value));
        }
    });
}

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

fn visit_definition(table: &Table, visit: ValueVisitor<'_>) {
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
                    domain.checks.iter().for_each(|(_, expr)| visit_expr(expr, visit));
                }
            }
        }
        for split in &self.layout.splits {
            if let Split::At { value, .. } | Split::Tenant { value, .. } = split {
                visit(None, core::slice::from_ref(value));
            }
        }
    }
}

impl MetadataRequest {
    /// The catalog of a schema change is left to [`Catalog::visit_values`].
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Certify { reads, writes, .. } => {
                reads.iter().for_each(|lock| lock.visit_values(visit));
                for (table, row) in writes {
                    visit(Some(table), row.as_deref().unwrap_or_default());
                }
            }
            Self::Heartbeat(report) => {
                report.estimates.iter().for_each(|estimates| estimates.visit_values(visit));
            }
            Self::RegisterPrepared { name, .. } | Self::DecidePrepared { name, .. } => {
                visit(None, &[Value::text(name)]);
            }
            _ => {}
        }
    }
}

/// A constant default is a value of future rows, and every shard stores it with the definition.
fn visit_defaults(table: &Table, visit: ValueVisitor<'_>) {
    for column in &table.columns {
        if let Ok(value) = column.default_value(&Settings::default()) {
            visit(None, &[value]);
        }
    }
}

impl Change {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.images().for_each(|row| visit(Some(&self.table), row));
    }
}

impl ShardRequest {
    /// Of a plan, the constants are visited.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Run { fragment, inputs, .. } => {
                visit_constants(fragment, visit);
                inputs.iter().flat_map(|(_, it)| it.rows()).for_each(|row| visit(None, row));
            }
            Self::Modify(modification) => visit_constants(&modification.fragment, visit),
            Self::Probe { keys, .. } => keys.iter().for_each(|key| visit(None, key)),
            Self::Lock { locks, .. } => {
                for lock in locks {
                    if let LockTarget::Key { key, .. } = &lock.target {
                        visit(None, key);
                    }
                }
            }
            Self::Write { writes, .. } | Self::Import(writes) => {
                for write in writes {
                    let rows = write.rows.iter().filter_map(|(_, it)| it.row());
                    rows.for_each(|row| visit(Some(&write.table), row));
                }
            }
            Self::StageSchema { ops, .. } => {
                for op in ops {
                    match op {
                        SchemaOp::Load { table, rows } => {
                            rows.iter().for_each(|row| visit(Some(table), row));
                        }
                        SchemaOp::Define(table) => visit_defaults(table, visit),
                        SchemaOp::AddColumns(_, values) => visit(None, values),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
}

impl ShardResponse {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        match self {
            Self::Rows(rows) | Self::Page { rows, .. } => {
                rows.iter().for_each(|row| visit(None, row));
            }
            Self::PartialAggregates(block) => block.rows().for_each(|row| visit(None, row)),
            Self::Probed(rows) => rows.iter().for_each(|it| visit(None, &it.row)),
            Self::Changes(changes) => changes.iter().for_each(|it| it.visit_values(visit)),
            Self::Receipt(receipt) => {
                let returned = receipt.returned.iter().map(|(_, row)| row);
                returned.chain(&receipt.images).for_each(|row| visit(None, row));
            }
            _ => {}
        }
    }
}

impl TransferBatch {
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.rows.iter().for_each(|(table, row)| visit(Some(table), row));
        self.changes.iter().for_each(|it| it.visit_values(visit));
    }
}

impl ShardStore {
    /// Visits the committed rows and their retained versions.
    pub fn visit_values(&self, visit: ValueVisitor<'_>) {
        for (table, partition) in self.partitions() {
            partition.rows().for_each(|row| visit(Some(table), row));
        }
        self.changes().for_each(|it| it.visit_values(visit));
    }
}
