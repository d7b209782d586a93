//! Plans INSERT and COPY: finds the target column of each value, and binds the source query and the
//! ON CONFLICT and RETURNING clauses. Once the source has produced its values, `insert` turns them
//! into complete rows.

use super::column_defaults;
use super::insert::{InsertSource, PendingInsert};
use super::plan::{Continuation, column_positions};
use super::write::WriteOptions;
use crate::gateway::SessionContext;
use crate::gateway::state::JobState;
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::pluralize;
use shardlab_sql_query::bind::{Binder, DmlTarget, RowProjection};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::plan::PlanExpr;
use shardlab_sql_syntax::ast::QueryTerm;
use shardlab_sql_syntax::statement::{ConflictResolution, ConflictTarget, Insert};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

impl SessionContext<'_> {
    /// Plans INSERT or COPY. A source query, which may be a VALUES list, becomes the read phase,
    /// and `PendingInsert` then completes its rows.
    pub(crate) fn plan_insert(&mut self, insert: &Insert) -> SqlResult<JobState> {
        let table = self.resolve_target(&insert.table)?.with_partition_defaults();
        let options = self.bind_insert_options(&table, insert)?;
        let mut positions = self.insert_positions(&table, insert)?;
        let Some(rows) = &insert.rows else {
            // Without a source query, this is COPY or INSERT ... DEFAULT VALUES.
            // As in PostgreSQL, COPY may fill an identity column, but not a generated one.
            for column in positions.iter().map(|position| &table.columns[*position]) {
                if column.generated.is_some() {
                    column_defaults::check_writable(column, /* overriding */ None)?;
                }
            }
            let source = insert
                .csv
                .clone()
                .map_or_else(|| InsertSource::Rows(vec![Row::default()]), InsertSource::Csv);
            let positions = positions.into_iter().map(Some).collect();
            return Ok(PendingInsert::start(table, positions, source, options));
        };
        let mut binder =
            Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
        binder.begin_plan();
        // The target columns determine the types of VALUES, unless its rows are first compared.
        binder.is_insert_source = matches!(rows.first, QueryTerm::Values(..))
            && rows.set_operations.is_empty()
            && rows.order_by.is_empty();
        let mut bound = binder.bind(&*column_defaults::expand_values(
            rows,
            &table,
            &positions,
            insert.overriding,
            &self.settings(),
            &self.session.memory,
        )?)?;
        let (value_count, column_count) = (bound.output_names.len(), positions.len());
        // Only PostgreSQL accepts too few values, and only without a column list.
        let allows_fewer = insert.columns.is_empty() && !self.gateway.settings.dialect.is_sqlite();
        if value_count > column_count || (value_count < column_count && !allows_fewer) {
            let message = format!(
                "INSERT into \"{}\" has {} for {}",
                table.name,
                pluralize(value_count, "expression"),
                pluralize(column_count, "target column")
            );
            return Err(SqlError::at(SqlState::SyntaxError, insert.table.span, message));
        }
        for (id, position) in bound.plan.columns.iter().zip(&positions) {
            binder.check_assignment(
                &PlanExpr::Column(*id),
                &table.columns[*position],
                insert.table.span,
            )?;
        }
        positions.truncate(value_count);
        let positions =
            column_defaults::check_targets(rows, &table, &positions, insert.overriding)?;
        let deferred = binder.defer_sequence_calls(&mut bound.plan)?;
        let read = self.plan_read(bound.plan, &binder.columns, /* is_explain */ false)?;
        Ok(JobState::Read(
            read.into(),
            Continuation::Insert { table, positions, options }.after_sequence_calls(deferred),
        ))
    }

    /// Binds the RETURNING and ON CONFLICT clauses of an INSERT.
    fn bind_insert_options(
        &mut self,
        table: &Rc<Table>,
        insert: &Insert,
    ) -> SqlResult<WriteOptions> {
        let on_conflict = insert.on_conflict.as_ref();
        // An updated row must not displace others, but `duplicates` would let it.
        if insert.default_resolution == ConflictResolution::Replace
            && let Some(clause) = on_conflict
            && clause.do_update.is_some()
        {
            return Err(unsupported("REPLACE with DO UPDATE").with_span(clause.span));
        }
        let alias = insert.alias.as_ref();
        let returning = if insert.returning.is_empty() {
            None
        } else {
            let mut binder =
                Binder::new(&self.gateway.catalog, &self.settings()).within(&self.session.memory);
            let DmlTarget { plan, scope } =
                binder.bind_dml_target(table, alias, /* FROM tables */ &[])?;
            let returning = binder.bind_returning(&scope, &plan.columns, &insert.returning)?;
            self.session
                .memory
                .charge(returning.as_deref().map_or(0, RowProjection::size_bytes))?;
            returning
        };
        let is_mysql_upsert = insert.default_resolution == ConflictResolution::Replace
            || on_conflict
                .is_some_and(|clause| matches!(clause.target, ConflictTarget::AnyUniqueKey(_)));
        Ok(WriteOptions {
            counts_like_mysql: is_mysql_upsert && !self.gateway.settings.dialect.is_sqlite(),
            default_resolution: insert.default_resolution,
            on_conflict: on_conflict
                .map(|clause| self.bind_on_conflict(table, alias, clause))
                .transpose()?,
            returning,
            ..WriteOptions::default()
        })
    }

    /// The column that each value of an INSERT goes into.
    fn insert_positions(&self, table: &Table, insert: &Insert) -> SqlResult<Vec<usize>> {
        if insert.columns.is_empty() {
            // A query fills all columns, COPY all but the generated ones, and DEFAULT VALUES none.
            let is_target = |position: &usize| {
                insert.rows.is_some()
                    || (insert.csv.is_some() && table.columns[*position].generated.is_none())
            };
            return Ok((0..table.columns.len()).filter(is_target).collect());
        }
        let positions = column_positions(table, &insert.columns)?;
        for (index, name) in insert.columns.iter().enumerate() {
            let is_repeated = positions[..index].contains(&positions[index]);
            if is_repeated && !self.gateway.settings.dialect.is_sqlite() {
                let message = format!("column \"{}\" specified more than once", name.text);
                return Err(SqlError::at(SqlState::DuplicateColumn, name.span, message));
            }
        }
        Ok(positions)
    }
}
