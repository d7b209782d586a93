//! ALTER TABLE. This module applies the statement's actions in turn and implements ADD and RENAME.
//! Most other actions are passed on to the sibling modules for columns, constraints and partitions.
//!
//! The statement may run several times until it has the rows that it needs, as the parent module
//! explains. `partitions` defines the *root* of a partition.

use super::SchemaEdit;
use super::columns::check_new_column;
use super::constraints::{NamePart, drop_constraint, rename_in_checks};
use crate::gateway::dml::plan::column_position;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::{format, rc::Rc, string::String, vec::Vec};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::sequence::SequenceOwner;
use shardlab_sql_query::table_version::ColumnEditKind;
use shardlab_sql_syntax::ast::{ExprKind, Ident};
use shardlab_sql_syntax::schema::{AlterTable, AlterTableAction as Action, ColumnAction};
use shardlab_sql_syntax::statement::CreateTable;
use shardlab_sql_syntax::{Node, walk};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

/// Refuses a USING expression that reads another column whose type an earlier action changes.
/// PostgreSQL evaluates every USING on the original row, whereas here it would see the converted
/// value. Two changes of the same column, which PostgreSQL refuses, apply one after the other.
fn check_conversions(actions: &[&Action]) -> SqlResult<()> {
    let mut converted: Vec<&String> = Vec::new();
    for action in actions {
        let Action::AlterColumn(column, ColumnAction::SetType(_, using)) = action else { continue };
        if let Some(using) = using {
            let mut reads_converted = false;
            walk(Node::Expr(using), &mut |node| {
                if let Node::Expr(expr) = node
                    && let ExprKind::Column { name, .. } = &expr.kind
                {
                    reads_converted |= name.text != column.text && converted.contains(&&name.text);
                }
            });
            if reads_converted {
                let feature = "USING with a column whose type the statement has already changed";
                return Err(unsupported(feature).with_span(using.span));
            }
        }
        converted.push(&column.text);
    }
    Ok(())
}

impl SchemaEdit<'_, '_> {
    pub(super) fn alter_table(&mut self, alter: &AlterTable) -> SqlResult<JobState> {
        let name = &alter.name;
        let kind = self.cx.gateway.catalog.relation_kind(&name.text);
        self.cx.check_visible(&name.text)?;
        // As in PostgreSQL, ALTER TABLE and ALTER INDEX may rename a relation of any kind.
        if matches!(alter.kind, "view" | "sequence") && kind.is_some_and(|kind| kind != alter.kind)
        {
            let message = format!("\"{}\" is not a {}", name.text, alter.kind);
            return Err(SqlError::at(SqlState::WrongObjectType, name.span, message));
        }
        let is_skipped = alter.if_exists && kind.is_none();
        let mut actions = if is_skipped { Vec::new() } else { Vec::from_iter(&alter.actions) };
        // As in PostgreSQL, drops come first.
        actions.sort_by_key(|action| {
            !matches!(action, Action::DropColumn(..) | Action::DropConstraint(..))
        });
        check_conversions(&actions)?;
        let is_only_action = alter.actions.len() == 1;
        for action in actions {
            if alter.is_only {
                self.check_only(name, action)?;
            }
            match action {
                Action::NoOp if kind.is_some() => {}
                Action::Rename(new) => self.rename(name, new)?,
                // As in PostgreSQL, these actions stand alone. Rows thus move between the tables
                // unchanged, and a transaction creates at most the one table that it identifies.
                Action::Attach(child, _) | Action::Detach(child) if !is_only_action => {
                    let message = "ATTACH and DETACH cannot be combined with other actions";
                    return Err(SqlError::at(SqlState::SyntaxError, child.span, message));
                }
                Action::Attach(child, bound) => self.attach_partition(name, child, bound)?,
                Action::Detach(child) => self.detach_partition(name, child)?,
                Action::Partitions(action, bound) => {
                    self.cx.alter_partitions(name, *action, bound)?;
                }
                Action::Add(element) if self.repeats_key_of_root(element) => {}
                _ => self.alter_definition(name, action)?,
            }
        }
        if let Some(view) = self.cx.affected_views()?.first() {
            let message = format!("cannot alter the columns used by view \"{view}\"");
            return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message)
                .hint("drop that view first"));
        }
        Ok(command_complete(&format!("ALTER {}", kind.unwrap_or("table").to_uppercase())))
    }

    /// Refuses most uses of ONLY on a partitioned table, because partitions share their root's
    /// definition and cannot be exempted. Keys and defaults are allowed, since `pg_dump` adds them
    /// with ONLY and then repeats them on each partition.
    fn check_only(&self, name: &Ident, action: &Action) -> SqlResult<()> {
        let is_allowed = match action {
            Action::Add(element) => {
                element.columns.is_empty() && !element.unique_constraints.is_empty()
            }
            _ => matches!(
                action,
                Action::NoOp
                    | Action::Attach(..)
                    | Action::Detach(_)
                    | Action::Rename(_)
                    | Action::AlterColumn(_, ColumnAction::SetDefault(_))
            ),
        };
        let table = self.cx.gateway.catalog.table(&name.text);
        let has_partitions = table.is_some_and(|table| !table.partitions.partitions.is_empty());
        if has_partitions && !is_allowed {
            Err(unsupported("this ALTER TABLE ONLY on a partitioned table"))
        } else {
            Ok(())
        }
    }

    /// Applies an action that changes the table's columns or constraints.
    fn alter_definition(&mut self, name: &Ident, action: &Action) -> SqlResult<()> {
        let mut table = Table::clone(&*self.cx.resolve_table(name)?);
        match action {
            Action::Add(element) => self.add_element(&mut table, element)?,
            Action::DropColumn(column, options) => {
                self.remove_column(&mut table, column, *options)?;
            }
            Action::DropConstraint(name, options) => drop_constraint(&mut table, name, *options)?,
            Action::ValidateConstraint(name) => self.validate_constraint(&table, name)?,
            Action::AlterColumn(column, action) => self.alter_column(&mut table, column, action)?,
            Action::RenameColumn(old, new) => self.rename_column(&mut table, old, new)?,
            Action::RenameConstraint(old, new) => self.rename_constraint(&mut table, old, new)?,
            // `alter_table` handles the other actions. A `NoOp` gets here only if the relation does
            // not exist, which `resolve_table` has reported.
            _ => {}
        }
        self.store(table);
        // Dependents are found by searching the catalog, so the table must be stored first.
        match action {
            Action::DropColumn(_, options) | Action::DropConstraint(_, options) => {
                self.drop_dependents(options.cascade)
            }
            // Another column's default or a view may use the identity's sequence.
            Action::AlterColumn(_, ColumnAction::DropIdentity { .. }) => {
                self.drop_dependents(/* cascade */ false)
            }
            _ => Ok(()),
        }
    }

    /// Adds a column or a table constraint, which the parser represents as a `CreateTable`. A
    /// column with the same value in all rows changes only metadata. Otherwise the gateway computes
    /// the new column's values and rewrites the table.
    fn add_element(&mut self, table: &mut Table, element: &CreateTable) -> SqlResult<()> {
        let Some(spec) = element.columns.first() else {
            return self.add_constraints(table, element);
        };
        if element.if_not_exists && table.column_position(&spec.name.text).is_some() {
            return Ok(());
        }
        let (position, settings) = (table.columns.len(), self.cx.settings());
        self.add_columns(table, &element.columns)?;
        if let Some(value) = self.uniform_default(table, position) {
            // NULL needs no parent, so the existing rows cannot violate the column's foreign keys.
            let skips_validation = value.is_null() && element.checks.is_empty();
            self.edit_columns(table, ColumnEditKind::Add(value));
            return self
                .add_constraints(table, &CreateTable { skips_validation, ..element.clone() });
        }
        // The existing checks cannot use the new column, and old rows may violate a NOT VALID one.
        let without_checks = Table { checks: Vec::new(), ..table.clone() };
        let mut rows = self.read(table);
        for row in &mut rows {
            let mut values = row.to_vec();
            // The new value goes before the row ID, which stays last.
            values.insert(position, self.next_default(&table.columns[position])?);
            *row =
                without_checks.coerce_and_validate(values, &settings, &self.cx.session.memory)?;
        }
        *self.rewrite(table) = rows;
        self.add_constraints(table, element)
    }

    /// The value of a new column, if it is valid and the same in all rows.
    fn uniform_default(&self, table: &Table, position: usize) -> Option<Value> {
        let (column, settings) = (&table.columns[position], &self.cx.settings());
        if column.has_volatile_default || column.generated.is_some() {
            return None;
        }
        let default = column.default_value(settings, &self.cx.session.memory).ok()?;
        table.coerce_value(position, &default, settings.dialect, &self.cx.meter()).ok()
    }

    fn rename_column(&mut self, table: &mut Table, old: &Ident, new: &Ident) -> SqlResult<()> {
        let position = column_position(table, old)?;
        check_new_column(table, &new.text)?;
        table.columns[position].name.clone_from(&new.text);
        rename_in_checks(table, NamePart::Column, &old.text, &new.text);
        for partition in Rc::make_mut(&mut table.partitions).partitions.values_mut() {
            let names = &mut partition.columns_without_default;
            // A dropped column may have left its name in the list.
            names.retain(|name| *name != new.text);
            names
                .iter_mut()
                .filter(|name| **name == old.text)
                .for_each(|name| name.clone_from(&new.text));
        }
        // A sequence refers to the column that owns it by name.
        let owner_named = |name: &Ident| {
            Some(SequenceOwner { table_created_at: table.created_at, column: name.text.clone() })
        };
        let old_owner = owner_named(old);
        for sequence in self.cx.gateway.catalog.sequences.values_mut() {
            if sequence.owner == old_owner {
                Rc::make_mut(sequence).owner = owner_named(new);
            }
        }
        Ok(())
    }

    /// Renames a view, sequence, index, table or partition, whichever has the name `old`.
    fn rename(&mut self, old: &Ident, new: &Ident) -> SqlResult<()> {
        self.cx.gateway.check_name_conflict(new, /* if_not_exists */ false)?;
        let catalog = &mut self.cx.gateway.catalog;
        if let Some(view) = catalog.views.remove(&old.text) {
            catalog.views.insert(new.text.clone(), view);
        } else if catalog.sequences.contains_key(&old.text) {
            self.rename_sequence(&old.text, &new.text)?;
        } else if let Some(table) = catalog.table_of_index(&old.text) {
            let mut table = Table::clone(table);
            // A partition lists its own indexes by name, so that list changes too.
            let partitions = Rc::make_mut(&mut table.partitions).partitions.values_mut();
            let listed_names = partitions.flat_map(|partition| &mut partition.indexes);
            let names = table.indexes.iter_mut().map(|index| &mut index.name).chain(listed_names);
            names.filter(|name| **name == old.text).for_each(|name| name.clone_from(&new.text));
            // The feed of an asynchronous index goes by its name.
            if let Some(feed) = catalog.feeds.remove(&old.text) {
                catalog.feeds.insert(new.text.clone(), feed);
            }
            self.store(table);
        } else {
            self.rename_table(old, &new.text)?;
        }
        Ok(())
    }

    fn rename_table(&mut self, old: &Ident, new: &str) -> SqlResult<()> {
        let mut table = Table::clone(&*self.cx.resolve_target(old)?);
        if self.cx.gateway.catalog.feeds.values().any(|feed| feed.table == old.text) {
            return Err(unsupported("renaming a table with a change feed"));
        }
        if self.cx.gateway.catalog.tables.remove(&old.text).is_some() {
            table.name = new.into();
            rename_in_checks(&mut table, NamePart::Table, &old.text, new);
        } else {
            Rc::make_mut(&mut table.partitions).rename(&old.text, new);
        }
        self.store(table);
        for child in
            self.cx.gateway.catalog.tables.values_mut().filter(|child| child.references(&old.text))
        {
            let keys = Rc::make_mut(child).foreign_keys.iter_mut();
            keys.filter(|key| key.referenced_table == old.text)
                .for_each(|key| key.referenced_table = new.into());
        }
        Ok(())
    }
}
