//! Validates the constraints of an ALTER TABLE in the background, when it also changes columns.
//!
//! A statement such as `ADD COLUMN cap int DEFAULT 9, ADD CHECK (n <= cap), DROP COLUMN note` must
//! take effect as a whole or not at all. Its job cannot change the columns first, because a failed
//! validation would then have to bring `note` back, and discard what clients had written to `cap`.
//! Nor can it add the check first, which refers to a column that does not exist yet.
//!
//! The job therefore restates each constraint in terms of the present columns. A new column will
//! have the same value in all rows, so that value takes its place. In the example, this gives the
//! *provisional* constraint `n <= 9`, which `online` enforces and validates like any other. The
//! last version then exchanges it for the whole statement, without reading a row.
//!
//! A unique key such as `(n, cap)` becomes an index on the expressions `(n, 9)`. Its entries are
//! those that the final index needs, so the shards keep them.
//!
//! **Invariant:** the rows satisfy the provisional constraints exactly if they will satisfy the
//! statement's own constraints once its columns have been added and dropped.

use super::Plan;
use super::online::{
    OnlineChange, constraint_names, only_adds_constraints, roll_back, unfinished_indexes,
};
use super::plan::{apply_statement, new_parents};
use crate::gateway::SessionContext;
use crate::gateway::ddl::{Edit, EditInputs};
use crate::gateway::dml::foreign_keys::convert_to_parent_keys;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::clock::CLOCK_SLOTS;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use shardlab_sql_query::naming::generate_name;
use shardlab_sql_query::plan::ExprRewriter;
use shardlab_sql_query::table_version::IndexState;
use shardlab_sql_syntax::schema::{AlterTableAction as Action, Deferral};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Value};

/// Expresses the constraints of the definition `new` with the columns of `old`.
struct Translator<'c> {
    old: &'c Table,
    new: &'c Table,
    /// The catalog that contains `new`.
    catalog: &'c Catalog,
    /// A row of `new` with the initial values of the added columns, and NULL in the others.
    initial_values: Row,
    dialect: Dialect,
}

impl ExprRewriter<ColumnSlot, SubPlan, ColumnSlot, SubPlan> for Translator<'_> {
    fn column(&mut self, slot: &ColumnSlot) -> SqlResult<PhysicalExpr> {
        match *slot {
            slot if CLOCK_SLOTS.contains(&slot) => Ok(PhysicalExpr::Column(slot)),
            ColumnSlot::Local(position) if position < self.new.columns.len() => {
                Ok(self.value_of(position))
            }
            _ => Err(protocol_error()),
        }
    }

    fn query(&mut self, _query: &SubPlan) -> SqlResult<SubPlan> {
        Err(protocol_error())
    }
}

impl<'c> Translator<'c> {
    fn new(old: &'c Table, catalog: &'c Catalog, dialect: Dialect) -> Option<Self> {
        let new = catalog.table_by_id(old.created_at)?;
        // A stored row ends in its row ID.
        let nulls: Row = vec![Value::Null; old.columns.len() + 1].into();
        let initial_values = new.version.upgrade(&nulls, old.version.number).into_owned();
        Some(Self { old, new, catalog, initial_values, dialect })
    }

    /// The position in `old` of a column of `new`, unless the statement adds it.
    fn old_position(&self, position: usize) -> Option<usize> {
        self.old.columns.iter().position(|column| column.id == self.new.columns[position].id)
    }

    fn old_positions(&self, positions: &[usize]) -> Option<Vec<usize>> {
        positions.iter().map(|position| self.old_position(*position)).collect()
    }

    /// The expression that computes a column of `new` from a row of `old`.
    fn value_of(&self, position: usize) -> PhysicalExpr {
        match self.old_position(position) {
            Some(old) => PhysicalExpr::Column(ColumnSlot::Local(old)),
            None => PhysicalExpr::Literal(self.initial_values[position].clone()),
        }
    }

    /// A provisional constraint has its final name, unless the table uses that already. It does
    /// after `DROP CONSTRAINT c, ADD CONSTRAINT c`, where the old `c` must stay until the end.
    fn name_for(&self, name: &str) -> String {
        let is_used_by = |table: &Table, name: &str| {
            let index_names = table.indexes.iter().map(|index| &index.name);
            constraint_names(table).chain(index_names).any(|used| used == name)
        };
        if !is_used_by(self.old, name) {
            return name.into();
        }
        generate_name(name, &[], "new", |name: &str| {
            is_used_by(self.old, name)
                || is_used_by(self.new, name)
                || self.catalog.relation_kind(name).is_some()
        })
    }

    fn index(&self, index: &Index) -> Index {
        let (columns, key_exprs) = match self.old_positions(&index.columns) {
            Some(columns) => (columns, Vec::new()),
            None => (
                Vec::new(),
                index.columns.iter().map(|position| self.value_of(*position)).collect(),
            ),
        };
        // The table may still have the primary key that this one replaces.
        Index {
            name: self.name_for(&index.name),
            columns,
            key_exprs,
            included: Vec::new(),
            primary: false,
            ..index.clone()
        }
    }

    /// `None` if the key refers to a column that the statement adds.
    fn foreign_key(&self, key: &ForeignKeyConstraint) -> Option<ForeignKeyConstraint> {
        let parent = self.catalog.tables.get(&key.referenced_table)?;
        let referenced = if parent.created_at == self.new.created_at {
            self.old_positions(&key.referenced_columns)?
        } else {
            key.referenced_columns.clone()
        };
        let initial_key = key.columns.iter().map(|position| self.initial_values[*position].clone());
        let mut parent_keys = vec![initial_key.collect()];
        convert_to_parent_keys(&mut parent_keys, self.new, parent, key, self.dialect);
        let (existing, added): (Vec<usize>, Vec<usize>) = (0..key.columns.len())
            .partition(|part| self.old_position(key.columns[*part]).is_some());
        let mut provisional = ForeignKeyConstraint {
            name: self.name_for(&key.name),
            columns: key
                .columns
                .iter()
                .filter_map(|position| self.old_position(*position))
                .collect(),
            constants: added.iter().map(|part| parent_keys[0][*part].clone()).collect(),
            referenced_columns: existing
                .iter()
                .chain(&added)
                .map(|part| referenced[*part])
                .collect(),
            ..key.clone()
        };
        if !added.is_empty() {
            // A deferred check would not recognize the final key as its own, and would be lost.
            provisional.deferral = Deferral::NotDeferrable;
        }
        Some(provisional)
    }

    /// The old definition with all provisional constraints. `None` if one cannot be expressed.
    fn table(&mut self, validated: &[String]) -> Option<Table> {
        let (mut table, new) = (self.old.clone(), self.new);
        for position in (0..new.columns.len()).filter(|position| new.columns[*position].not_null) {
            match self.old_position(position) {
                Some(old) => table.columns[old].not_null = true,
                // Only an empty table can get this column, which `rewrite` finds out at once.
                None if self.initial_values[position].is_null() => return None,
                None => {}
            }
        }
        for mut check in new.checks.iter().filter(|check| validated.contains(&check.name)).cloned()
        {
            check.name = self.name_for(&check.name);
            check.condition.expr = check.condition.expr.rewrite(self).ok()?;
            table.checks.push(check);
        }
        for key in new.foreign_keys.iter().filter(|key| validated.contains(&key.name)) {
            let provisional = self.foreign_key(key)?;
            // A key with a NULL needs no parent.
            if !provisional.constants.iter().any(Value::is_null) {
                table.foreign_keys.push(provisional);
            }
        }
        // The new indexes are those that `plan::assign_version` has yet to number.
        table.indexes.extend(
            new.indexes.iter().filter(|index| index.id == 0).map(|index| self.index(index)),
        );
        Some(table)
    }
}

/// The table's present definition with provisional constraints, if the statement needs and allows
/// them. `edit` and `catalog` are the results of planning the whole statement.
pub(super) fn first_version(
    cx: &SessionContext<'_>,
    statement: &Statement,
    edit: &Edit,
    catalog: &Catalog,
) -> Option<Table> {
    let (Statement::AlterTable(alter), [old]) = (statement, &edit.unread[..]) else { return None };
    let can_wait = |action: &Action| {
        matches!(
            action,
            Action::Add(_)
                | Action::AlterColumn(..)
                | Action::DropColumn(..)
                | Action::DropConstraint(..)
                | Action::ValidateConstraint(_)
                | Action::RenameColumn(..)
                | Action::NoOp
        )
    };
    if only_adds_constraints(statement)
        || !edit.rewritten.is_empty()
        || !alter.actions.iter().all(can_wait)
    {
        return None;
    }
    Translator::new(old, catalog, cx.gateway.settings.dialect)?.table(&edit.validated)
}

/// The parts of a definition that may contain the initial values of added columns.
fn initial_value_uses(table: &Table) -> impl PartialEq {
    (
        Vec::from_iter(table.checks.iter().map(|check| &check.condition)),
        Vec::from_iter(table.indexes.iter().map(|index| &index.key_exprs)),
        Vec::from_iter(table.foreign_keys.iter().map(|key| &key.constants)),
    )
}

/// Plans the version that removes the provisional constraints and carries out the statement.
pub(super) fn plan_last_version(
    cx: &mut SessionContext<'_>,
    statement: &Statement,
    change: OnlineChange,
) -> SqlResult<Plan> {
    let base = Rc::clone(&cx.gateway.committed_catalog);
    let current = base.table_by_id(change.table).ok_or_else(protocol_error)?;
    let mut original = Table::clone(current);
    roll_back(&mut original);
    let mut catalog = Catalog::clone(&base);
    catalog.tables.insert(original.name.clone(), Rc::new(original.clone()));
    let edit = apply_statement(cx, statement, &EditInputs::default(), &mut catalog)?;

    // The table is locked against other jobs, but the domain that gives a new column its default
    // is not. A validation for one initial value proves nothing about another.
    let required = Translator::new(&original, &catalog, cx.gateway.settings.dialect)
        .filter(|_| edit.rewritten.is_empty())
        .and_then(|mut translator| translator.table(&edit.validated));
    if required.is_none_or(|required| initial_value_uses(&required) != initial_value_uses(current))
    {
        let message = "the default of a new column changed while its constraints were validated";
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            .hint("run the statement again"));
    }

    // A shard keeps the entries of an index, and the locks on its keys, as long as its ID stays.
    let table = Rc::make_mut(catalog.tables.get_mut(&current.name).ok_or_else(protocol_error)?);
    let new_indexes = table.indexes.iter_mut().filter(|index| index.id == 0);
    for (index, built) in new_indexes.zip(unfinished_indexes(current)) {
        index.id = built.id;
        index.state = IndexState::Public { since: cx.txn_id() };
    }
    let parents = new_parents(&catalog, cx.txn_id());
    Ok(Plan::new(base, catalog, Edit::replying(edit.reply), Some(change), &parents))
}
