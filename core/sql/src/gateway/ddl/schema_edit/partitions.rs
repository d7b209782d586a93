//! Creates, attaches, detaches and drops declarative partitions.
//!
//! A partition has no storage of its own. It is a named predicate on its *root* table, which stores
//! and shards all rows. Attaching a table therefore merges its rows into the root, and detaching or
//! dropping a partition rewrites the root without that partition's rows.
//!
//! In this module, a partition is passed around as a copy of the root's `Table` whose
//! `target_partition` names it.
//!
//! For example, if `logs` has the partition `logs_a` FOR VALUES IN ('a'), the shards store only
//! `logs`. Detaching `logs_a` loads its rows into a new table of that name, and loads `logs` again
//! without them. An index that moves or is copied to another table becomes a local index.

use super::constraints::{NamePart, choose_name, rename_in_checks};
use super::drop::require_cascade;
use super::{SchemaEdit, next_row_id};
use crate::gateway::ddl::time_partitions::check_partitioned_index;
use crate::gateway::dml::plan::column_positions;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{ChildKey, Column, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::executor::Executor;
use shardlab_sql_query::partial_index::IndexPredicate;
use shardlab_sql_query::partitions::{
    Bound, Partition, PartitionKey, PartitionTree, ROOT, RangeValue,
};
use shardlab_sql_query::storage::{VendorHash, row_id};
use shardlab_sql_syntax::ast::{Expr, ExprKind, Ident};
use shardlab_sql_syntax::schema::{BoundSpec, PartitionKeySpec, PartitionStrategy};
use shardlab_sql_syntax::statement::{CreateTable, IndexScope};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Type, Value, limits};

/// The rows of a root table, divided by whether they belong to a given partition.
struct SplitRows {
    inside: Vec<Row>,
    outside: Vec<Row>,
}

/// What a root table loses with a partition.
struct RemovedPartition {
    /// The partition and its descendants.
    subtree: PartitionTree,
    rows: Vec<Row>,
}

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidObjectDefinition, message)
}

/// A local copy of an index of `table`, without the condition that confines it to a partition. That
/// condition includes the bounds of all ancestors, so it is wrong in another tree.
///
/// The copy has no ID yet. An ID is unique only within one table, and a shard would confuse the
/// copy with any index of its new table that has the same ID.
fn portable_index(table: &Table, index: &Index) -> Index {
    let mut copy = Index { id: 0, scope: IndexScope::Local, backing_table: None, ..index.clone() };
    if table.partitions.owns_index(&index.name) {
        copy.predicate = copy.predicate.and_then(IndexPredicate::unrestrict);
    }
    copy
}

/// Whether `existing` is public and has the same definition as `index`. Their names, IDs and
/// publication timestamps may differ.
fn repeats_index(index: &Index, existing: &Index) -> bool {
    let Index { id, state, .. } = *existing;
    state.is_public()
        && *existing == Index { id, state, name: existing.name.clone(), ..index.clone() }
}

impl SchemaEdit<'_, '_> {
    /// Binds the PARTITION BY key of a new table or partition, if the statement has one.
    pub(super) fn add_partition_key(
        &self,
        table: &mut Table,
        create: &CreateTable,
    ) -> SqlResult<()> {
        let Some(PartitionKeySpec { strategy, keys }) = &create.partition_key else {
            return Ok(());
        };
        let max_keys = if *strategy == PartitionStrategy::List {
            1
        } else {
            limits::MAX_PARTITION_KEY_COLUMNS
        };
        if keys.len() > max_keys {
            return Err(invalid(&format!(
                "this partition key can have at most {max_keys} column(s)"
            )));
        }
        let (mut exprs, mut types) = (Vec::new(), Vec::new());
        for key in keys {
            let bound = self.cx.binder().bind_row_expr(table, key)?;
            exprs.push(bound.expr);
            types.push(bound.data_type);
        }
        if exprs.iter().any(|expr| expr.literal().is_some()) {
            return Err(invalid("cannot use constant expression as partition key"));
        }
        let is_unhashable =
            |data_type: &&Type| VendorHash::Postgres.key_type(**data_type).is_none();
        if *strategy == PartitionStrategy::Hash
            && let Some(data_type) = types.iter().find(is_unhashable)
        {
            return Err(unsupported(format_args!(
                "PARTITION BY HASH on type {}",
                data_type.name()
            )));
        }
        let node = table.tree_node().into();
        Rc::make_mut(&mut table.partitions)
            .keys
            .insert(node, PartitionKey { strategy: *strategy, exprs, types });
        table.indexes.iter().try_for_each(|index| check_partitioned_index(table, index))
    }

    pub(super) fn create_partition(
        &mut self,
        create: &CreateTable,
        parent: &Ident,
        bound: &BoundSpec,
    ) -> SqlResult<()> {
        if create.sharding.is_some() || create.partition_by.is_some() || create.query.is_some() {
            return Err(unsupported("SHARD BY, EVERY or AS on a partition"));
        }
        let mut partition =
            self.add_partition(parent, &create.name.text, bound, create.is_temporary)?;
        self.add_partition_key(&mut partition, create)?;
        self.store(partition);
        Ok(())
    }

    /// Checks a new partition's bound against its siblings. Returns the root, with the new
    /// partition as its target.
    fn add_partition(
        &mut self,
        parent: &Ident,
        name: &str,
        spec: &BoundSpec,
        is_temporary: bool,
    ) -> SqlResult<Table> {
        let parent = self.cx.resolve_target(parent)?;
        let key = parent.partition_key().ok_or_else(|| {
            invalid(&format!("\"{}\" is not partitioned", parent.relation_name()))
        })?;
        if parent.is_temporary != is_temporary {
            return Err(SqlError::new(
                SqlState::WrongObjectType,
                "cannot mix temporary and permanent relations in a partition tree",
            ));
        }
        let bound = self.bind_bound(key, spec)?;
        let siblings = || parent.partitions.children(parent.tree_node());
        if let Some(sibling) = siblings().find(|sibling| sibling.bound.conflicts_with(&bound)) {
            let other = sibling.name;
            return Err(invalid(&format!(
                "partition \"{name}\" conflicts with partition \"{other}\""
            )));
        }
        let mut table = Table { target_partition: Some(name.into()), ..Table::clone(&parent) };
        let partition = Partition {
            parent: parent.tree_node().into(),
            bound,
            indexes: Vec::new(),
            columns_without_default: parent.columns_without_default().to_vec(),
        };
        Rc::make_mut(&mut table.partitions).partitions.insert(name.into(), partition);
        if table.partitions.partitions.len() > limits::MAX_PARTITIONS {
            return Err(SqlError::new(
                SqlState::ProgramLimitExceeded,
                format!("tables can have at most {} partitions", limits::MAX_PARTITIONS),
            ));
        }
        let has_default = siblings().any(|sibling| *sibling.bound == Bound::Default);
        if has_default && !self.split_rows(&table)?.inside.is_empty() {
            let message = format!("the default partition has rows that belong in \"{name}\"");
            return Err(SqlError::new(SqlState::CheckViolation, message));
        }
        Ok(table)
    }

    /// Evaluates a FOR VALUES or DEFAULT clause, which must suit the strategy of the parent's key.
    fn bind_bound(&self, key: &PartitionKey, spec: &BoundSpec) -> SqlResult<Bound> {
        use PartitionStrategy::{Hash, List, Range};
        match (key.strategy, spec) {
            (Range | List, BoundSpec::Default) => Ok(Bound::Default),
            (Hash, &BoundSpec::Hash { modulus, remainder })
                if (0..modulus).contains(&remainder) =>
            {
                Ok(Bound::Hash { modulus: modulus as u64, remainder: remainder as u64 })
            }
            (List, BoundSpec::List(exprs)) => {
                let mut values = exprs
                    .iter()
                    .map(|expr| self.eval_bound(expr, key.types[0]))
                    .collect::<SqlResult<Vec<_>>>()?;
                values.sort();
                Ok(Bound::List(values))
            }
            (Range, BoundSpec::Range(from, to))
                if from.len() == key.types.len() && to.len() == key.types.len() =>
            {
                let (from, to) =
                    (self.bind_range_limit(key, from)?, self.bind_range_limit(key, to)?);
                if from < to {
                    Ok(Bound::Range(from, to))
                } else {
                    Err(invalid("empty range bound specified for partition"))
                }
            }
            _ => Err(SqlError::new(
                SqlState::InvalidTableDefinition,
                "invalid bound specification for the partition key",
            )),
        }
    }

    fn eval_bound(&self, expr: &Expr, data_type: Type) -> SqlResult<Value> {
        let value = self.cx.binder().eval_constant(expr)?;
        self.cx.binder().cast_value(&value, data_type)
    }

    /// Evaluates the FROM or TO list of a range bound. The parser reads MINVALUE and MAXVALUE as
    /// column names.
    fn bind_range_limit(&self, key: &PartitionKey, exprs: &[Expr]) -> SqlResult<Vec<RangeValue>> {
        let values = exprs.iter().zip(&key.types).map(|(expr, data_type)| match &expr.kind {
            ExprKind::Column { name, .. } if name.text == "minvalue" => Ok(RangeValue::Min),
            ExprKind::Column { name, .. } if name.text == "maxvalue" => Ok(RangeValue::Max),
            _ => match self.eval_bound(expr, *data_type)? {
                Value::Null => Err(invalid("cannot specify NULL in range bound")),
                value => Ok(RangeValue::Finite(value)),
            },
        });
        let values = values.collect::<SqlResult<Vec<_>>>()?;
        if values
            .windows(2)
            .any(|pair| !matches!(pair[0], RangeValue::Finite(_)) && pair[0] != pair[1])
        {
            return Err(SqlError::new(
                SqlState::DatatypeMismatch,
                "every bound following MINVALUE or MAXVALUE must repeat it",
            ));
        }
        Ok(values)
    }

    fn split_rows(&mut self, partition: &Table) -> SqlResult<SplitRows> {
        let tree = &partition.partitions;
        let meter = self.cx.gateway.settings.meter_within(&self.cx.session.memory);
        let executor = Executor::scalar(self.cx.gateway.settings.dialect, &meter);
        let (mut inside, mut outside) = (Vec::new(), Vec::new());
        for row in self.read(partition) {
            let is_inside = tree.is_within(tree.route(&row, &executor)?, partition.tree_node());
            if is_inside { inside.push(row) } else { outside.push(row) }
        }
        Ok(SplitRows { inside, outside })
    }

    /// Turns a standalone table into a partition, moving its rows and its own partitions to the
    /// root.
    pub(super) fn attach_partition(
        &mut self,
        parent: &Ident,
        name: &Ident,
        bound: &BoundSpec,
    ) -> SqlResult<()> {
        let child = self.cx.resolve_target(name)?;
        if child.target_partition.is_some() || child.name == self.cx.resolve_target(parent)?.name {
            return Err(SqlError::at(
                SqlState::WrongObjectType,
                name.span,
                format!("\"{}\" is already in a partition tree", name.text),
            ));
        }
        let mut root = self.add_partition(parent, &name.text, bound, child.is_temporary)?;
        self.check_attachable(&child, &root)?;
        // Graft the child's partition tree onto the root's. Columns for which the child had no
        // default do not gain the root's.
        let mut subtree = PartitionTree::clone(&child.partitions);
        subtree.rename(ROOT, &child.name);
        let without_default = child.columns.iter().filter(|column| column.default_source.is_none());
        let without_default: Vec<_> = without_default.map(|column| column.name.clone()).collect();
        for partition in subtree.partitions.values_mut() {
            partition.columns_without_default.extend_from_slice(&without_default);
            // The indexes that survive are registered again below.
            partition.indexes.clear();
        }
        let tree = Rc::make_mut(&mut root.partitions);
        tree.partitions
            .entry(child.name.clone())
            .and_modify(|partition| partition.columns_without_default = without_default);
        tree.keys.append(&mut subtree.keys);
        tree.partitions.append(&mut subtree.partitions);
        root.indexes.iter().try_for_each(|index| check_partitioned_index(&root, index))?;
        for index in child.indexes.iter().filter(|index| !index.unique) {
            let owner = child.partitions.index_owner(&index.name).unwrap_or(&child.name);
            let mut index = portable_index(&child, index);
            // As in PostgreSQL, an index that repeats one of the root becomes a part of that one.
            if !root.indexes.iter().any(|existing| repeats_index(&index, existing)) {
                self.cx.gateway.restrict_to_partition(&mut root, owner, &mut index)?;
                root.indexes.push(index);
            }
        }
        self.cx.gateway.catalog.tables.remove(&child.name);
        // The root takes over the child's sequences, which would otherwise have no owner.
        for sequence in self.cx.gateway.catalog.sequences.values_mut() {
            if let Some(owner) = &mut Rc::make_mut(sequence).owner
                && owner.table_created_at == child.created_at
            {
                owner.table_created_at = root.created_at;
            }
        }
        self.move_rows_to_root(&child, root)
    }

    /// Adds the rows of an attached table to `root`, validates them there, and stores `root`.
    fn move_rows_to_root(&mut self, child: &Table, root: Table) -> SqlResult<()> {
        let (rows, settings) = (self.read(child), self.cx.settings());
        if rows.is_empty() {
            self.store(root);
            return Ok(());
        }
        // Generated row IDs are positive, so the attached rows get negative ones.
        let mut merged = core::mem::take(self.rewrite(&root));
        let memory = &self.cx.session.memory;
        // Those end just below the lowest ID in use, which an earlier ATTACH may have assigned.
        let lowest_id = merged.iter().map(row_id).fold(0, i64::min);
        let first_id = lowest_id.saturating_sub(rows.len() as i64);
        for (row, new_id) in rows.iter().zip(first_id..) {
            let values = row[..root.columns.len()].iter().cloned().chain([Value::Integer(new_id)]);
            merged.push(root.coerce_and_validate(values.collect(), &settings, memory)?);
        }
        *self.rewrite(&root) = merged;
        // Unique keys span all rows. Foreign keys are checked only for the new ones, because older
        // rows may violate a key that is NOT VALID.
        self.validate_changed_keys(&root, |_| false)?;
        root.foreign_keys.iter().try_for_each(|key| self.require_parents(&root, key, &rows))
    }

    /// A partition shares the definition of its root, so the table must add nothing to it.
    fn check_attachable(&self, child: &Table, root: &Table) -> SqlResult<()> {
        // PostgreSQL itself requires the parent's columns and constraints.
        let matches = |column: &Column| {
            root.columns.iter().any(|inherited| {
                inherited.name == column.name
                    && inherited.declared_type() == column.declared_type()
                    && (column.not_null || !inherited.not_null)
            })
        };
        let has_all_checks = root
            .checks
            .iter()
            .all(|inherited| child.checks.iter().any(|own| own.condition == inherited.condition));
        if child.columns.len() != root.columns.len()
            || !child.columns.iter().all(matches)
            || !has_all_checks
        {
            let message = format!(
                "table \"{}\" does not have the columns and constraints of its parent",
                child.name
            );
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        // The remaining conditions are limits of this engine.
        let catalog = &self.cx.gateway.catalog;
        let mut columns = child.columns.iter().zip(&root.columns);
        if columns.clone().any(|(own, inherited)| own.name != inherited.name) {
            return Err(unsupported("attaching a table whose columns are in a different order"));
        }
        // The child's unique indexes are discarded, so the root must enforce the same keys.
        let is_implied = |index: &Index| {
            !index.unique
                || root
                    .indexes
                    .iter()
                    .any(|key| key.is_unique_key() && key.columns == index.columns)
        };
        // Two foreign keys are the same if they differ only in their name and creation time.
        let is_inherited = |key: &ForeignKeyConstraint| {
            let mut inherited = root.foreign_keys.iter().cloned();
            inherited.any(|other| {
                *key == ForeignKeyConstraint {
                    name: key.name.clone(),
                    created_at: key.created_at,
                    ..other
                }
            })
        };
        let has_same_columns = columns.all(|(own, inherited)| {
            own.not_null == inherited.not_null
                && own.generated == inherited.generated
                && (own.default_source.is_none() || own.default == inherited.default)
        });
        let has_inherited_checks = child
            .checks
            .iter()
            .all(|own| root.checks.iter().any(|inherited| inherited.condition == own.condition));
        // The child ceases to exist as a table, so no foreign key or feed may depend on it.
        let has_dependents = catalog.referencing(&child.name).next().is_some()
            || catalog.feeds.values().any(|feed| feed.table == child.name);
        if has_dependents {
            return Err(unsupported(
                "attaching a table that a foreign key or a change feed depends on",
            ));
        }
        let adds_nothing = has_same_columns
            && has_inherited_checks
            && child.indexes.iter().all(is_implied)
            && child.foreign_keys.iter().all(is_inherited);
        if adds_nothing {
            Ok(())
        } else {
            Err(unsupported("a partition with its own constraints or defaults"))
        }
    }

    /// Removes a partition from its root, with its descendants, indexes and rows.
    fn remove_partition(&mut self, partition: &Table) -> SqlResult<RemovedPartition> {
        let SplitRows { inside, outside } = self.split_rows(partition)?;
        self.require_unreferenced(partition, &inside)?;
        let mut root = partition.clone();
        let subtree = Rc::make_mut(&mut root.partitions).split_off(partition.tree_node());
        root.indexes.retain(|index| !subtree.owns_index(&index.name));
        if !inside.is_empty() {
            *self.rewrite(&root) = outside;
        }
        self.store(root);
        Ok(RemovedPartition { subtree, rows: inside })
    }

    pub(super) fn drop_partition(&mut self, partition: &Table, cascade: bool) -> SqlResult<()> {
        if let Some(ChildKey { child, .. }) =
            self.cx.gateway.catalog.referencing(&partition.name).next()
        {
            require_cascade(cascade, "table", &child.name)?;
            return Err(unsupported("DROP ... CASCADE of a partition of a referenced table"));
        }
        self.remove_partition(partition).map(drop)
    }

    /// Turns a partition into a standalone table, with its rows and copies of the root's indexes.
    pub(super) fn detach_partition(&mut self, parent: &Ident, name: &Ident) -> SqlResult<()> {
        let (parent, partition) = (self.cx.resolve_target(parent)?, self.cx.resolve_target(name)?);
        if parent.partitions.children(parent.tree_node()).all(|child| child.name != name.text) {
            let message = format!(
                "relation \"{}\" is not a partition of \"{}\"",
                name.text,
                parent.relation_name()
            );
            return Err(SqlError::at(SqlState::UndefinedTable, name.span, message));
        }
        let RemovedPartition { mut subtree, rows } = self.remove_partition(&partition)?;
        if partition.indexes.iter().any(|index| index.unique && subtree.owns_index(&index.name)) {
            return Err(unsupported("detaching a partition with its own unique index"));
        }
        // The partition becomes the root of its own tree, and its descendants stay partitions.
        subtree.partitions.remove(&name.text);
        subtree.rename(&name.text, ROOT);
        // `keep_partition_indexes` registers the indexes again.
        subtree.partitions.values_mut().for_each(|descendant| descendant.indexes.clear());
        let min_row_id = next_row_id(&rows);
        let definition = Rc::clone(&partition).with_partition_defaults();
        let mut table = Table {
            name: name.text.clone(),
            indexes: Vec::new(),
            partitions: subtree.into(),
            min_row_id,
            created_at: self.cx.txn_id(),
            ..Table::clone(&definition)
        };
        self.cx.claim_if(table.is_temporary);
        self.keep_partition_indexes(&mut table, &partition)?;
        self.copy_indexes(&mut table, &partition);
        rename_in_checks(&mut table, NamePart::Table, &partition.name, &name.text);
        // The sequence of an identity column stays with the root.
        for column in table.columns.iter_mut().filter(|column| column.identity.is_some()) {
            column.identity = None;
            self.set_default_expr(column, None)?;
        }
        *self.rewrite(&table) = rows;
        self.store(table);
        Ok(())
    }

    /// Gives a detached `table` the indexes that were created on it or on its descendants, and
    /// copies of those on the partitions above it. `source` is the table while it was a partition.
    fn keep_partition_indexes(&self, table: &mut Table, source: &Table) -> SqlResult<()> {
        let (tree, detached) = (&source.partitions, source.tree_node());
        let mut inherited = Vec::new();
        for index in &source.indexes {
            let Some(owner) = tree.index_owner(&index.name) else { continue };
            let mut index = portable_index(source, index);
            if owner == detached {
                table.indexes.push(index);
            } else if tree.is_within(owner, detached) {
                self.cx.gateway.restrict_to_partition(table, owner, &mut index)?;
                table.indexes.push(index);
            } else if tree.is_within(detached, owner) {
                inherited.push(index);
            }
        }
        // The copies come last, so that they do not take the name of an index that moves.
        for index in inherited {
            let name = choose_name(&self.cx.gateway.catalog, table, &index.columns, "idx");
            table.indexes.push(Index { name, ..index });
        }
        Ok(())
    }

    /// Whether `element` adds a key to a partition whose root already has it, as `pg_dump` does.
    pub(super) fn repeats_key_of_root(&self, element: &CreateTable) -> bool {
        let relation = self.cx.gateway.catalog.table(&element.name.text);
        let partition = relation.filter(|table| table.target_partition.is_some());
        let (Some(table), [key], []) =
            (partition, &element.unique_constraints[..], &element.columns[..])
        else {
            return false;
        };
        column_positions(&table, &key.columns).is_ok_and(|columns| {
            table.indexes.iter().any(|index| {
                index.is_constraint && index.primary == key.primary && index.columns == columns
            })
        })
    }
}
