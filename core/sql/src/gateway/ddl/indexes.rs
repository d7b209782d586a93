//! Plans CREATE INDEX: binds the keys and the predicate, and adds the definition to its table.
//! `jobs::online` then builds the index while the table stays in use.

use super::Edit;
use super::schema_edit::{check_constraint_limit, choose_name_for_keys};
use super::time_partitions::check_partitioned_index;
use crate::gateway::dml::plan::column_positions;
use crate::gateway::reply::command_complete;
use crate::gateway::{Gateway, SessionContext};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::bind::DmlTarget;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::constraints::references;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::naming::MAX_NAME_BYTES;
use shardlab_sql_query::optimizer::has_volatile_call;
use shardlab_sql_query::partial_index::IndexPredicate;
use shardlab_sql_query::partitions::Bound;
use shardlab_sql_query::table_version::IndexState;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{CreateIndex, IndexScope};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

impl Gateway {
    /// Turns an index on the partition `name` into a partial index on its root.
    pub(super) fn restrict_to_partition(
        &self,
        table: &mut Table,
        name: &str,
        index: &mut Index,
    ) -> SqlResult<()> {
        let tree = Rc::make_mut(&mut table.partitions);
        if index.unique && tree.path(name).any(|ancestor| ancestor.bound == Bound::Default) {
            return Err(unsupported("a unique index on a default partition"));
        }
        index.predicate = Some(IndexPredicate::restrict(
            index.predicate.take(),
            tree.condition(name),
            table.columns.len(),
            self.settings.dialect,
        ));
        tree.partitions
            .entry(name.into())
            .and_modify(|partition| partition.indexes.push(index.name.clone()));
        Ok(())
    }
}

impl SessionContext<'_> {
    /// Binds the WHERE clause of a partial index or of an ON CONFLICT target.
    pub(crate) fn bind_index_predicate(
        &self,
        table: &Rc<Table>,
        alias: Option<&Ident>,
        filter: Option<&Expr>,
    ) -> SqlResult<Option<IndexPredicate>> {
        let Some(filter) = filter else { return Ok(None) };
        let mut binder = self.binder();
        let DmlTarget { plan, scope } =
            binder.bind_dml_target(table, alias, /* joined tables */ &[])?;
        // The scan's last column is the hidden row ID, which is left out.
        let column_ids = &plan.columns[..table.columns.len()];
        let condition = binder.bind_predicate(filter, &scope)?;
        if binder.reads_clock || has_volatile_call(&condition) {
            let message = "functions in index predicate must be marked IMMUTABLE";
            return Err(SqlError::at(SqlState::InvalidObjectDefinition, filter.span, message));
        }
        IndexPredicate::new(&condition, column_ids, self.gateway.settings.dialect)
            .map(Some)
            .map_err(|error| error.with_span(filter.span))
    }

    /// Names an index after its keys, as PostgreSQL does. For example, an index on
    /// `t (lower(b), (a + 1), (a + 2))` is called `t_lower_expr_expr1_idx`.
    fn choose_index_name(&self, table: &Table, create: &CreateIndex) -> String {
        let binder = self.binder();
        let mut key_names: Vec<String> = Vec::new();
        // Further keys would be cut off, since each takes at least a byte of the name.
        for key in create.keys.iter().take(MAX_NAME_BYTES) {
            let stem = binder.derived_name(key).unwrap_or_else(|| "expr".into());
            let mut name = stem.clone();
            let mut number = 0;
            while key_names.contains(&name) {
                number += 1;
                name = format!("{stem}{number}");
            }
            key_names.push(name);
        }
        let key_names: Vec<&str> = key_names.iter().map(String::as_str).collect();
        choose_name_for_keys(&self.gateway.catalog, table, &key_names, "idx")
    }

    /// Builds an index definition, as yet without a backing table.
    fn bind_index(&self, table: &Rc<Table>, create: &CreateIndex) -> SqlResult<Index> {
        let keys = create.keys.iter().map(|key| Ok(self.binder().bind_row_expr(table, key)?.expr));
        let mut key_exprs = keys.collect::<SqlResult<Vec<_>>>()?;
        // The leading keys that are plain columns.
        let mut columns: Vec<usize> = key_exprs
            .iter()
            .map_while(|key| match key {
                PhysicalExpr::Column(ColumnSlot::Local(column)) => Some(*column),
                _ => None,
            })
            .collect();
        let name = create
            .name
            .as_ref()
            .map_or_else(|| self.choose_index_name(table, create), |name| name.text.clone());
        // An index is stored by its columns if they can do its job. A unique index needs all of its
        // keys. Any other is only searched, for which its leading columns are enough:
        // `(a, lower(b))` becomes an index on `a` that includes `b`.
        let required_columns = if create.unique { key_exprs.len() } else { 1 };
        let is_column_index = create.is_searchable && columns.len() >= required_columns;
        let supports_expressions =
            create.scope == IndexScope::Local && !self.gateway.settings.dialect.is_sqlite();
        let mut included = column_positions(table, &create.included)?;
        if is_column_index {
            // The columns of the remaining keys become INCLUDE columns.
            for position in 0..table.columns.len() {
                let is_in_key = key_exprs.iter().any(|key| references(key, position));
                if is_in_key && !columns.contains(&position) && !included.contains(&position) {
                    included.push(position);
                }
            }
            // An index on `(a, (1 / b))` must still reject a row in which `b` is zero. Keys are
            // evaluated by PostgreSQL's rules, which would reject rows that SQLite accepts.
            if columns.len() == key_exprs.len() || self.gateway.settings.dialect.is_sqlite() {
                key_exprs.clear();
            }
        } else if supports_expressions {
            // The planner does not search an index without columns. That also suits access methods
            // such as GIN, which are accepted but not implemented.
            columns.clear();
        } else {
            return Err(unsupported("an expression index that is global or in the SQLite dialect"));
        }
        Ok(Index {
            id: 0,
            state: IndexState::READY,
            name,
            columns,
            key_exprs,
            included,
            unique: create.unique,
            primary: false,
            is_constraint: false,
            scope: create.scope,
            backing_table: None,
            predicate: self.bind_index_predicate(
                table,
                /* alias */ None,
                create.filter.as_ref(),
            )?,
        })
    }

    pub(crate) fn create_index(&mut self, create: &CreateIndex) -> SqlResult<Edit> {
        let edit = Edit::replying(command_complete("CREATE INDEX"));
        let table = self.resolve_target(&create.table)?;
        if let Some(name) = &create.name
            && self.gateway.check_name_conflict(name, create.if_not_exists)?
        {
            return Ok(edit);
        }
        check_constraint_limit(&table, /* added */ 1)?;
        let mut index = self.bind_index(&table, create)?;
        let mut new_table = Table::clone(&table);
        if let Some(partition) = new_table.target_partition.take() {
            self.gateway.restrict_to_partition(&mut new_table, &partition, &mut index)?;
        }
        check_partitioned_index(&new_table, &index)?;
        if create.scope != IndexScope::Local {
            let global_indexes =
                table.indexes.iter().filter(|index| index.scope != IndexScope::Local);
            if global_indexes.count() >= limits::MAX_GLOBAL_INDEXES {
                let message = format!(
                    "tables can have at most {} global indexes",
                    limits::MAX_GLOBAL_INDEXES
                );
                return Err(SqlError::at(
                    SqlState::ProgramLimitExceeded,
                    create.table.span,
                    message,
                ));
            }
        }
        new_table.indexes.push(index);
        self.gateway.catalog.tables.insert(new_table.name.clone(), Rc::new(new_table));
        Ok(Edit { unread: alloc::vec![table], ..edit })
    }
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use shardlab_sql_query::Settings;

    #[test]
    fn an_expression_index_with_the_shard_key_is_checked_on_one_shard() {
        let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
        cluster.run("create table t (a int, b text) shard by hash (a)").unwrap();
        cluster.run("insert into t values (1, 'x'), (1, 'X'), (2, 'x')").unwrap();
        let create = "create unique index on t (lower(b), a)";
        cluster.run(create).unwrap_err();
        cluster.run("delete from t where b = 'X'").unwrap();
        cluster.run(create).unwrap();
        cluster.run("insert into t values (2, 'X')").unwrap_err();
        let table = &cluster.gateway().catalog().tables["t"];
        assert!(table.is_routed_by(&table.indexes[0]));
    }

    #[test]
    fn an_expression_after_a_leading_column_is_evaluated() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create table t (a int, b int)").unwrap();
        cluster.run("insert into t values (1, 0)").unwrap();
        let create = "create index on t (a, (1 / b))";
        cluster.run(create).unwrap_err();
        cluster.run("update t set b = 1").unwrap();
        cluster.run(create).unwrap();
        cluster.run("insert into t values (2, 0)").unwrap_err();
        cluster.run("update t set b = 0").unwrap_err();
        cluster.run("insert into t values (1, 1)").unwrap();
        assert_eq!(cluster.run("select b from t where a = 1").unwrap()[0].rows.len(), 2);
    }

    #[test]
    fn a_generated_name_covers_expressions() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create table t (a int, b text)").unwrap();
        cluster.run("create index on t (lower(b)); drop index t_lower_idx").unwrap();
        cluster.run("create index on t (a, (a + 1), (a + 2), b)").unwrap();
        cluster.run("drop index t_a_expr_expr1_b_idx").unwrap();
    }

    #[test]
    fn a_unique_index_on_a_partition_needs_the_keys_of_its_subpartitions() {
        let mut cluster = Cluster::new(Settings::default());
        let schema = "create table t (a int, b int) partition by list (a);
            create table p partition of t for values in (1) partition by list (b);
            create table q partition of t for values in (2)";
        cluster.run(schema).unwrap();
        cluster.run("create unique index on p (a)").unwrap_err();
        cluster.run("create unique index on p (b)").unwrap();
        cluster.run("create unique index on p (b, abs(a))").unwrap();
        cluster.run("create unique index on q (a)").unwrap();
    }
}
