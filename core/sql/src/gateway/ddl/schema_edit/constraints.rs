//! Adds, validates, renames and drops primary keys and UNIQUE, CHECK and foreign key constraints. A
//! new constraint is validated at the gateway against the existing rows, which `SchemaEdit` reads
//! on demand. Primary keys and UNIQUE constraints are stored as indexes.

use super::SchemaEdit;
use super::drop::require_cascade;
use crate::gateway::ddl::time_partitions::check_partitioned_index;
use crate::gateway::dml::foreign_keys::{distinct_keys, missing_parent_error};
use crate::gateway::dml::plan::column_positions;
use alloc::{format, rc::Rc, string::String, vec::Vec};
use shardlab_sql_query::bind::{BoundCheck, DmlTarget};
use shardlab_sql_query::catalog::{Catalog, Check, ChildKey, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::constraints::references;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::schema::{DropOptions, UniqueConstraint};
use shardlab_sql_syntax::statement::{CreateTable, ForeignKey, IndexScope};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

const MAX_NAME_BYTES: usize = 63;

/// Generates an unused name of the form `table_columns_suffix`, shortened as PostgreSQL does.
pub(crate) fn choose_name(
    catalog: &Catalog,
    table: &Table,
    columns: &[usize],
    suffix: &str,
) -> String {
    let columns = columns
        .iter()
        .filter(|_| suffix != "pkey")
        .map(|it| format!("{}_", table.columns[*it].name));
    let (mut first, mut second) = (table.relation_name().clone(), columns.collect::<String>());
    let separator = if second.pop().is_some() { "_" } else { "" };
    let mut candidates = (0_u32..).map(|number| {
        let suffix = if number == 0 { format!("_{suffix}") } else { format!("_{suffix}{number}") };
        while first.len() + separator.len() + second.len() + suffix.len() > MAX_NAME_BYTES {
            if first.len() > second.len() {
                first.pop()
            } else {
                second.pop()
            };
        }
        format!("{first}{separator}{second}{suffix}")
    });
    let is_taken = |name: &str| {
        has_constraint(table, name)
            || table.indexes.iter().any(|it| it.name == name)
            || catalog.relation_kind(name).is_some()
    };
    candidates.find(|it| !is_taken(it)).unwrap_or_default()
}

fn has_constraint(table: &Table, name: &str) -> bool {
    table.checks.iter().any(|it| it.name == name)
        || table.foreign_keys.iter().any(|it| it.name == name)
        || table.indexes.iter().any(|it| it.is_constraint && it.name == name)
}

/// Fails unless the existence of the named constraint equals `must_exist`.
fn require_constraint(table: &Table, name: &Ident, must_exist: bool) -> SqlResult<()> {
    let (state, problem) = match has_constraint(table, &name.text) {
        exists if exists == must_exist => return Ok(()),
        true => (SqlState::DuplicateObject, "already exists"),
        false => (SqlState::UndefinedObject, "does not exist"),
    };
    Err(SqlError::at(
        state,
        name.span,
        format!("constraint \"{}\" of relation \"{}\" {problem}", name.text, table.name),
    ))
}

/// Whether a unique key consists of exactly these columns, in any order.
fn has_unique_key(indexes: &[Index], columns: &[usize]) -> bool {
    indexes.iter().any(|it| {
        it.is_unique_key()
            && it.columns.len() == columns.len()
            && it.columns.iter().all(|it| columns.contains(it))
    })
}

pub(super) fn drop_constraint(
    table: &mut Table,
    name: &Ident,
    options: DropOptions,
) -> SqlResult<()> {
    if !options.if_exists {
        require_constraint(table, name, /* must_exist */ true)?;
    }
    table.checks.retain(|it| it.name != name.text);
    table.foreign_keys.retain(|it| it.name != name.text);
    table.indexes.retain(|it| !it.is_constraint || it.name != name.text);
    Ok(())
}

impl SchemaEdit<'_, '_> {
    pub(super) fn add_constraints(
        &mut self,
        table: &mut Table,
        create: &CreateTable,
    ) -> SqlResult<()> {
        let existing = table.indexes.len() + table.checks.len() + table.foreign_keys.len();
        if existing
            + create.unique_constraints.len()
            + create.checks.len()
            + create.foreign_keys.len()
            > shardlab_sql_value::limits::MAX_CONSTRAINTS
        {
            let message = format!(
                "tables can have at most {} constraints",
                shardlab_sql_value::limits::MAX_CONSTRAINTS
            );
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        create.unique_constraints.iter().try_for_each(|it| self.add_unique(table, create, it))?;
        for (name, expr) in &create.checks {
            let check = self.bind_check(table, name.as_ref(), expr)?;
            if !create.skips_validation {
                self.validate_check(table, &check)?;
            }
            table.checks.push(check);
        }
        for spec in &create.foreign_keys {
            let key = self.bind_foreign_key(table, spec)?;
            if !create.skips_validation && table.created_at != self.cx.txn_id() {
                self.validate_foreign_key(table, &key)?;
            }
            table.foreign_keys.push(key);
        }
        Ok(())
    }

    /// The declared name, which must be unused, or else a generated one. The SQLite dialect always
    /// generates the name.
    fn constraint_name(
        &self,
        table: &Table,
        name: Option<&Ident>,
        columns: &[usize],
        suffix: &str,
    ) -> SqlResult<String> {
        match name.filter(|_| !self.cx.gateway.settings.dialect.is_sqlite()) {
            Some(name) => {
                require_constraint(table, name, /* must_exist */ false).map(|()| name.text.clone())
            }
            None => Ok(choose_name(&self.cx.gateway.catalog, table, columns, suffix)),
        }
    }

    fn add_unique(
        &mut self,
        table: &mut Table,
        create: &CreateTable,
        spec: &UniqueConstraint,
    ) -> SqlResult<()> {
        let (columns, primary) = (column_positions(table, &spec.columns)?, spec.primary);
        if primary && table.indexes.iter().any(|it| it.primary) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                spec.columns[0].span,
                "multiple primary keys are not allowed",
            ));
        }
        let mut index = Index {
            name: String::new(),
            columns,
            key_exprs: Vec::new(),
            included: column_positions(table, &spec.included)?,
            unique: true,
            primary,
            is_constraint: true,
            scope: IndexScope::Local,
            backing_table: None,
            predicate: None,
        };
        check_partitioned_index(table, &index)?;
        // SQLite lets the columns of a primary key be NULL.
        if !self.cx.gateway.settings.dialect.is_sqlite() {
            spec.name
                .iter()
                .try_for_each(|it| self.cx.gateway.check_name_conflict(it, false).map(drop))?;
            index
                .columns
                .iter()
                .filter(|_| primary)
                .try_for_each(|it| self.set_not_null(table, *it))?;
        } else if let (&[position], true) = (&index.columns[..], primary) {
            let column =
                create.columns.get(position).filter(|it| it.name.text == spec.columns[0].text);
            table.rowid_alias = column.is_some_and(|it| it.can_alias_rowid).then_some(position);
        }
        index.name =
            self.constraint_name(table, spec.name.as_ref(), &index.columns, index.name_suffix())?;
        table.check_unique(&index, self.stored_rows(table))?;
        table.indexes.push(index);
        Ok(())
    }

    fn bind_check(&self, table: &Table, name: Option<&Ident>, expr: &Expr) -> SqlResult<Check> {
        let mut binder = self.cx.binder();
        let DmlTarget { plan, scope } =
            binder.bind_dml_target(&Rc::new(table.clone()), /* alias */ None, &[])?;
        let BoundCheck { text, condition } = binder.bind_check(expr, &scope, plan.columns)?;
        let columns: Vec<_> =
            (0..table.columns.len()).filter(|it| references(&condition.expr, *it)).collect();
        let name = self.constraint_name(
            table,
            name,
            if columns.len() == 1 { &columns } else { &[] },
            "check",
        )?;
        Ok(Check { name, text, condition })
    }

    /// The table that a foreign key of `child` references, which may be the edited `child` itself.
    fn parent(&self, child: &Table, name: &str) -> SqlResult<Rc<Table>> {
        if child.name == name {
            return Ok(Rc::new(child.clone()));
        }
        self.cx.resolve_table(&Ident {
            text: name.into(),
            span: shardlab_sql_value::error::Span::default(),
        })
    }

    fn bind_foreign_key(
        &self,
        table: &Table,
        spec: &ForeignKey,
    ) -> SqlResult<ForeignKeyConstraint> {
        let (ForeignKey { on_delete, on_update, deferral, .. }, span) =
            (spec.clone(), spec.referenced_table.span);
        let parent =
            self.parent(table, &spec.referenced_table.text).map_err(|it| it.with_span(span))?;
        if parent.is_temporary != table.is_temporary {
            let message = "a foreign key cannot link a temporary table with a permanent one";
            return Err(SqlError::at(SqlState::InvalidTableDefinition, span, message));
        }
        let columns = column_positions(table, &spec.columns)?;
        let referenced_columns = match parent.indexes.iter().find(|it| it.primary) {
            Some(primary) if spec.referenced_columns.is_empty() => primary.columns.clone(),
            _ => column_positions(&parent, &spec.referenced_columns)?,
        };
        if referenced_columns.len() != columns.len()
            || !has_unique_key(&parent.indexes, &referenced_columns)
        {
            let message = format!(
                "there is no unique constraint matching given keys for referenced table \"{}\"",
                parent.name
            );
            return Err(SqlError::at(SqlState::InvalidForeignKey, span, message)
                .hint("a foreign key must reference a primary key or unique columns"));
        }
        let name = self.constraint_name(table, spec.name.as_ref(), &columns, "fkey")?;
        let key = ForeignKeyConstraint {
            name,
            columns,
            referenced_table: parent.name.clone(),
            referenced_columns,
            on_delete,
            on_update,
            deferral,
            created_at: self.cx.txn_id(),
        };
        self.check_key_types(table, &key, &parent).map_err(|it| it.with_span(span))?;
        Ok(key)
    }

    /// Fails unless each column of the foreign key has a type that can reference its parent column.
    fn check_key_types(
        &self,
        child: &Table,
        key: &ForeignKeyConstraint,
        parent: &Table,
    ) -> SqlResult<()> {
        for (column, referenced) in key
            .columns
            .iter()
            .zip(&key.referenced_columns)
            .filter(|_| !self.cx.gateway.settings.dialect.is_sqlite())
        {
            let (source, target) =
                (child.columns[*column].data_type, parent.columns[*referenced].data_type);
            let converts =
                source.is_comparable_with(target) && (source.is_integer() || !target.is_integer());
            if source == target
                || source.is_integer() && target.is_number()
                || converts && (source.has_same_representation(target) || source.is_string())
            {
                continue;
            }
            let subject =
                format!("foreign key \"{}\" from {} to {}", key.name, source.name(), target.name());
            return Err(if converts {
                unsupported(subject)
            } else {
                SqlError::new(
                    SqlState::DatatypeMismatch,
                    format!("{subject} cannot be implemented"),
                )
            });
        }
        Ok(())
    }

    fn validate_check(&mut self, table: &Table, check: &Check) -> SqlResult<()> {
        self.read(table)
            .iter()
            .try_for_each(|row| table.enforce_check(check, row, &self.cx.settings()))
    }

    fn validate_foreign_key(&mut self, child: &Table, key: &ForeignKeyConstraint) -> SqlResult<()> {
        let parent = self.parent(child, &key.referenced_table)?;
        self.check_key_types(child, key, &parent)?;
        let (used, _) = distinct_keys(self.stored_rows(child).iter(), &key.columns);
        if used.is_empty() {
            return Ok(());
        }
        let (_, present) = distinct_keys(self.stored_rows(&parent).iter(), &key.referenced_columns);
        // An unread table looks empty, so a missing parent counts only once all tables are read.
        let is_violated = self.unread.is_none() && used.iter().any(|it| present.find(it).is_none());
        if is_violated { Err(missing_parent_error(child, key)) } else { Ok(()) }
    }

    /// Validates the constraints that span rows, after the table's rows have changed.
    pub(super) fn validate_keys(&mut self, table: &Table) -> SqlResult<()> {
        table
            .indexes
            .iter()
            .try_for_each(|index| table.check_unique(index, self.stored_rows(table)))?;
        self.store(table.clone());
        table.foreign_keys.iter().try_for_each(|key| self.validate_foreign_key(table, key))?;
        let catalog = self.cx.gateway.catalog.clone();
        catalog
            .referencing(&table.name)
            .try_for_each(|ChildKey { child, key }| self.validate_foreign_key(child, key))
    }

    pub(super) fn validate_constraint(&mut self, table: &Table, name: &Ident) -> SqlResult<()> {
        require_constraint(table, name, /* must_exist */ true)?;
        table
            .checks
            .iter()
            .filter(|it| it.name == name.text)
            .try_for_each(|it| self.validate_check(table, it))?;
        table
            .foreign_keys
            .iter()
            .filter(|it| it.name == name.text)
            .try_for_each(|it| self.validate_foreign_key(table, it))
    }

    pub(super) fn rename_constraint(
        &self,
        table: &mut Table,
        old: &Ident,
        new: &Ident,
    ) -> SqlResult<()> {
        require_constraint(table, old, /* must_exist */ true)?;
        let is_free = require_constraint(table, new, /* must_exist */ false);
        if let Some(index) =
            table.indexes.iter_mut().find(|it| it.is_constraint && it.name == old.text)
        {
            // The constraint's index is a relation, so its name must be free in the schema too.
            self.cx.gateway.check_name_conflict(new, false)?;
            return is_free.map(|()| index.name.clone_from(&new.text));
        }
        is_free?;
        let names = table
            .checks
            .iter_mut()
            .map(|it| &mut it.name)
            .chain(table.foreign_keys.iter_mut().map(|it| &mut it.name));
        names.filter(|it| **it == old.text).for_each(|it| it.clone_from(&new.text));
        Ok(())
    }

    /// Drops the foreign keys whose referenced table or unique key is gone.
    pub(super) fn drop_dangling_keys(&mut self, cascade: bool) -> SqlResult<()> {
        let tables = self.cx.gateway.catalog.tables.clone();
        let is_intact = |key: &ForeignKeyConstraint| {
            tables
                .get(&key.referenced_table)
                .is_some_and(|it| has_unique_key(&it.indexes, &key.referenced_columns))
        };
        for table in self
            .cx
            .gateway
            .catalog
            .tables
            .values_mut()
            .filter(|it| !it.foreign_keys.iter().all(is_intact))
        {
            require_cascade(cascade, "table", &table.name)?;
            Rc::make_mut(table).foreign_keys.retain(is_intact);
        }
        Ok(())
    }
}
