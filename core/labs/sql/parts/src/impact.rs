//! Describes what a schema change takes away, so that a part can tell whether it would survive.
//!
//! A part keeps data outside its table, or runs SQL that names columns, and the database knows of
//! neither. For example, `alter table t drop a, add check (v < 10)` has two *impacts*: it drops
//! `a`, which would stop a consumer that reads it, and it constrains `v`, which could make a buffer
//! lose the increments that it has acknowledged.
//!
//! The crate root defines *part*.

use crate::Sql;
use crate::shape::is_increment_of;
use crate::usage::Relations;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{Expr, ExprKind, Ident};
use shardlab_sql::parse::schema::{AlterTableAction, ColumnAction, ColumnDefault};
use shardlab_sql::parse::statement::{CreateTable, PartitionAction, Statement};
use shardlab_sql::parse::{Node, TypeName, find_identifier, walk};
use shardlab_sql::value::Type;

/// One effect of a DDL statement on an existing relation or column.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Impact {
    pub(crate) relation: String,
    /// `None` if the effect concerns the whole relation.
    pub(crate) column: Option<String>,
    pub(crate) kind: ImpactKind,
    /// The relation's next name, if the effect is to rename it.
    pub(crate) new_name: Option<String>,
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
    /// An integer column keeps its values, but gets a type with a smaller range.
    Narrow,
    /// A new generated column reads the column, and its expression may fail for later values.
    Derive,
    /// The table is left without a primary key.
    DropPrimaryKey,
    /// A partition is dropped or detached, so its rows leave the table without being deleted.
    RemovePartition,
    /// A column gets the name `rowid`, so that statements can no longer refer to the row IDs.
    HideRowIds,
}

impl ImpactKind {
    /// Whether a statement that names the relation or column may no longer be valid.
    pub(crate) fn invalidates_statements(self) -> bool {
        matches!(self, Self::Drop | Self::Rename | Self::Convert)
    }

    /// Whether the column keeps its name and values, although later writes may be rejected.
    pub(crate) fn only_restricts_writes(self) -> bool {
        matches!(self, Self::Constrain | Self::Narrow | Self::Derive)
    }
}

impl Impact {
    pub(crate) fn all_of(statement: &Statement, catalog: &Catalog) -> Vec<Self> {
        match statement {
            Statement::Drop(drop) => {
                // DROP ... IF EXISTS may precede the creation of a part's table or view.
                let may_exist = |name: &&Ident| match drop.kind {
                    "table" => catalog.tables.contains_key(&name.text),
                    "view" => catalog.views.contains_key(&name.text),
                    _ => true,
                };
                let names = drop.names.iter().filter(may_exist);
                let dropped =
                    names.map(|name| Self::new(name, /* column */ None, ImpactKind::Drop));
                let tables = drop.names.iter().filter_map(|name| catalog.table(&name.text));
                let parents =
                    tables.filter(|table| table.target_partition.is_some()).map(|parent| Self {
                        relation: parent.name.clone(),
                        column: None,
                        kind: ImpactKind::RemovePartition,
                        new_name: None,
                    });
                dropped.chain(parents).collect()
            }
            Statement::CreateIndex(index) if index.unique => {
                let columns = index.keys.iter().chain(&index.filter).flat_map(named_columns);
                columns
                    .map(|name| Self::new(&index.table, Some(name), ImpactKind::Constrain))
                    .collect()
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
        Self {
            relation: relation.text.clone(),
            column: column.map(|name| name.text.clone()),
            kind,
            new_name: None,
        }
    }

    fn of_action(name: &Ident, action: &AlterTableAction, catalog: &Catalog) -> Vec<Self> {
        let on_table = |kind| Self::new(name, /* column */ None, kind);
        let on_column = |column, kind| Self::new(name, Some(column), kind);
        let table = catalog.table(&name.text);
        let position = |column: &Ident| table.as_ref()?.column_position(&column.text);
        let key = table.iter().flat_map(|table| &table.indexes).find(|index| index.primary);
        match action {
            AlterTableAction::Rename(new) => {
                vec![Self { new_name: Some(new.text.clone()), ..on_table(ImpactKind::Rename) }]
            }
            AlterTableAction::Detach(_)
            | AlterTableAction::Partitions(PartitionAction::Drop, _) => {
                // `name` may itself be a partition, whose rows belong to its root table.
                let relation = table.as_ref().map_or(&name.text, |root| &root.name).clone();
                vec![Self { relation, ..on_table(ImpactKind::RemovePartition) }]
            }
            AlterTableAction::RenameColumn(old, new) if new.text == "rowid" => {
                vec![on_column(old, ImpactKind::Rename), on_table(ImpactKind::HideRowIds)]
            }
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
                let conversion =
                    old.map_or(Some(ImpactKind::Convert), |old| type_impact(old.data_type, new));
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
                let mut impacts = Vec::new();
                for column in constrained_columns(added) {
                    impacts.push(on_column(column, ImpactKind::Constrain));
                }
                for column in &added.columns {
                    if column.name.text == "rowid" {
                        impacts.push(on_table(ImpactKind::HideRowIds));
                    }
                    if let Some(ColumnDefault::Generated(expr)) = &column.default {
                        let inputs = named_columns(expr).into_iter();
                        impacts.extend(inputs.map(|input| on_column(input, ImpactKind::Derive)));
                    }
                }
                impacts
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

    pub(crate) fn renames_table(&self, table: &str) -> bool {
        self.relation == table && self.column.is_none() && self.kind == ImpactKind::Rename
    }

    pub(crate) fn is_on_column(&self, table: &str, column: &str) -> bool {
        self.relation == table && self.column.as_deref() == Some(column)
    }

    /// Whether `sql` names the affected relation, and also the column if there is one.
    pub(crate) fn is_named_in(&self, sql: &Sql) -> bool {
        let relations = sql.statement().map_or_default(Relations::of);
        relations.stored.contains(self.relation.as_str())
            && self.column.as_ref().is_none_or(|column| !find_identifier(sql, column).is_empty())
    }

    /// The error message when `part` would not survive this impact.
    pub(crate) fn refusal(&self, part: &str) -> String {
        format!("cannot {}, because `{part}` uses it", self.describe())
    }

    /// The reason for refusing a part that this impact is about to break.
    pub(crate) fn deployment_refusal(&self) -> String {
        format!("an unfinished schema change is about to {}", self.describe())
    }

    fn describe(&self) -> String {
        let verb = match self.kind {
            ImpactKind::Drop => "drop",
            ImpactKind::Rename => "rename",
            ImpactKind::Convert | ImpactKind::Shift | ImpactKind::Recompute => "rewrite",
            ImpactKind::Constrain => "constrain",
            ImpactKind::Narrow => "narrow",
            ImpactKind::Derive => "generate a column from",
            ImpactKind::DropPrimaryKey => "drop the primary key of",
            ImpactKind::RemovePartition => "remove a partition of",
            ImpactKind::HideRowIds => "hide the row IDs of",
        };
        let noun = if self.column.is_some() { "column " } else { "" };
        let name = self.column.as_ref().unwrap_or(&self.relation);
        format!("{verb} {noun}\"{name}\"")
    }
}

fn adds_primary_key(action: &AlterTableAction) -> bool {
    let AlterTableAction::Add(added) = action else { return false };
    added.unique_constraints.iter().any(|key| key.primary)
}

/// The effect of changing a column's type, or `None` if its values and arithmetic are unharmed.
fn type_impact(old: Type, new: &TypeName) -> Option<ImpactKind> {
    let TypeName::Builtin { data_type: new, precision: None } = *new else {
        return Some(ImpactKind::Convert);
    };
    let rounds = matches!(new, Type::Decimal(Some(limits)) if limits.scale < 0);
    if old == new || (old.is_string() && new.is_string()) {
        None
    } else if old.is_integer() && (new.is_integer() || new.is_decimal()) && !rounds {
        (!has_range_of(new, old)).then_some(ImpactKind::Narrow)
    } else {
        Some(ImpactKind::Convert)
    }
}

/// Whether `new` can hold every value of `integer`, which is another type.
fn has_range_of(new: Type, integer: Type) -> bool {
    let digits = match integer {
        Type::SmallInt => 5,
        Type::BigInt => 19,
        _ => 10,
    };
    match new {
        Type::SmallInt | Type::Oid => false,
        Type::Integer => integer == Type::SmallInt,
        Type::Decimal(Some(limits)) => {
            i32::from(limits.precision) - i32::from(limits.scale) >= digits
        }
        _ => true,
    }
}

fn constrained_columns(added: &CreateTable) -> Vec<&Ident> {
    let mut columns = Vec::from_iter(added.unique_constraints.iter().flat_map(|key| &key.columns));
    columns.extend(added.foreign_keys.iter().flat_map(|key| &key.columns));
    columns.extend(added.checks.iter().flat_map(|check| named_columns(&check.condition)));
    columns
}

fn named_columns(expr: &Expr) -> Vec<&Ident> {
    let mut columns = Vec::new();
    walk(Node::Expr(expr), &mut |node| {
        if let Node::Expr(Expr { kind: ExprKind::Column { name, .. }, .. }) = node {
            columns.push(name);
        }
    });
    columns
}
