//! Describes what a schema change takes away, so that a part can tell whether it would survive.
//!
//! A part keeps data outside its table, or runs SQL that names columns, and the database knows of
//! neither. For example, `alter table t drop a, add check (v < 10)` has two *impacts*: it drops `a`,
//! which would stop a consumer that reads it, and it constrains `v`, which could make a buffer lose
//! the increments that it has acknowledged.
//!
//! The crate root defines *part*.

use crate::shape::is_increment_of;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{Expr, ExprKind, Ident};
use shardlab_sql::parse::schema::{AlterTableAction, ColumnAction};
use shardlab_sql::parse::statement::{CreateTable, Statement};
use shardlab_sql::parse::{Node, TypeName, walk};
use shardlab_sql::value::Type;

/// One effect of a DDL statement on an existing relation or column.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Impact {
    pub(crate) relation: String,
    /// `None` if the effect concerns the whole relation.
    pub(crate) column: Option<String>,
    pub(crate) kind: ImpactKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ImpactKind {
    Drop,
    Rename,
    /// The column gets a type that may change its values, or that has other operators.
    Convert,
    /// USING adds a constant to the column, which commutes with increments.
    Shift,
    /// Any other USING expression replaces the column's values.
    Recompute,
    /// The column gets a CHECK, unique or foreign key constraint.
    Constrain,
    /// The table is left without a primary key.
    DropPrimaryKey,
}

impl Impact {
    pub(crate) fn all_of(statement: &Statement, catalog: &Catalog) -> Vec<Self> {
        match statement {
            Statement::Drop(drop) => {
                // DROP TABLE IF EXISTS may precede the creation of a part's table.
                let may_exist =
                    |name: &&Ident| drop.kind != "table" || catalog.tables.contains_key(&name.text);
                let names = drop.names.iter().filter(may_exist);
                names.map(|name| Self::new(name, /* column */ None, ImpactKind::Drop)).collect()
            }
            Statement::AlterTable(alter) => {
                let of_action = |action| Self::of_action(&alter.name, action, catalog);
                let mut impacts = Vec::from_iter(alter.actions.iter().flat_map(of_action));
                if alter.actions.iter().any(adds_primary_key) {
                    impacts.retain(|impact| impact.kind != ImpactKind::DropPrimaryKey);
                }
                impacts
            }
            _ => Vec::new(),
        }
    }

    fn new(relation: &Ident, column: Option<&Ident>, kind: ImpactKind) -> Self {
        Self { relation: relation.text.clone(), column: column.map(|name| name.text.clone()), kind }
    }

    fn of_action(name: &Ident, action: &AlterTableAction, catalog: &Catalog) -> Vec<Self> {
        let on_table = |kind| Self::new(name, /* column */ None, kind);
        let on_column = |column, kind| Self::new(name, Some(column), kind);
        let table = catalog.table(&name.text);
        let position = |column: &Ident| table.as_ref()?.column_position(&column.text);
        let key = table.iter().flat_map(|table| &table.indexes).find(|index| index.primary);
        match action {
            AlterTableAction::Rename(_) => vec![on_table(ImpactKind::Rename)],
            AlterTableAction::RenameColumn(old, _) => vec![on_column(old, ImpactKind::Rename)],
            AlterTableAction::DropColumn(column, _) => {
                let mut impacts = vec![on_column(column, ImpactKind::Drop)];
                if let (Some(key), Some(position)) = (key, position(column))
                    && key.columns.contains(&position)
                {
                    impacts.push(on_table(ImpactKind::DropPrimaryKey));
                }
                impacts
            }
            AlterTableAction::DropConstraint(dropped, _)
                if key.is_some_and(|key| key.name == dropped.text) =>
            {
                vec![on_table(ImpactKind::DropPrimaryKey)]
            }
            AlterTableAction::AlterColumn(column, ColumnAction::SetType(new, using)) => {
                let old = table.as_ref().and_then(|table| table.columns.get(position(column)?));
                let is_kept = old.is_some_and(|old| keeps_values(old.data_type, new));
                let conversion = (!is_kept).then_some(ImpactKind::Convert);
                let rewrite = using.as_ref().map(|using| {
                    if is_increment_of(column, using) {
                        ImpactKind::Shift
                    } else {
                        ImpactKind::Recompute
                    }
                });
                conversion.into_iter().chain(rewrite).map(|kind| on_column(column, kind)).collect()
            }
            AlterTableAction::Add(added) => {
                let columns = constrained_columns(added).into_iter();
                columns.map(|column| on_column(column, ImpactKind::Constrain)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether `catalog` still has the affected table and column.
    pub(crate) fn has_target_in(&self, catalog: &Catalog) -> bool {
        catalog.table(&self.relation).is_some_and(|table| {
            self.column.as_ref().is_none_or(|column| table.column_position(column).is_some())
        })
    }

    /// The error message when `part` would not survive this impact.
    pub(crate) fn refusal(&self, part: &str) -> String {
        let verb = match self.kind {
            ImpactKind::Drop => "drop",
            ImpactKind::Rename => "rename",
            ImpactKind::Convert | ImpactKind::Shift | ImpactKind::Recompute => "rewrite",
            ImpactKind::Constrain => "constrain",
            ImpactKind::DropPrimaryKey => "drop the primary key of",
        };
        let noun = if self.column.is_some() { "column " } else { "" };
        let name = self.column.as_ref().unwrap_or(&self.relation);
        format!("cannot {verb} {noun}\"{name}\", because `{part}` uses it")
    }
}

fn adds_primary_key(action: &AlterTableAction) -> bool {
    let AlterTableAction::Add(added) = action else { return false };
    added.unique_constraints.iter().any(|key| key.primary)
}

/// Whether every value that can be converted from `old` to `new` stays equal to what it was.
fn keeps_values(old: Type, new: &TypeName) -> bool {
    let TypeName::Builtin { data_type: new, precision: None } = *new else { return false };
    old == new
        || (old.is_integer() && (new.is_integer() || new.is_decimal()))
        || (old.is_string() && new.is_string())
}

fn constrained_columns(added: &CreateTable) -> Vec<&Ident> {
    let mut columns = Vec::from_iter(added.unique_constraints.iter().flat_map(|key| &key.columns));
    columns.extend(added.foreign_keys.iter().flat_map(|key| &key.columns));
    for check in &added.checks {
        walk(Node::Expr(&check.condition), &mut |node| {
            if let Node::Expr(Expr { kind: ExprKind::Column { name, .. }, .. }) = node {
                columns.push(name);
            }
        });
    }
    columns
}
