//! Adds, validates, renames and drops primary keys and UNIQUE, CHECK and foreign key constraints.
//! Primary keys and UNIQUE constraints are stored as indexes.
//!
//! A new constraint must hold for the existing rows, unless it is declared NOT VALID. Usually
//! `jobs::online` checks that, but a statement that also rewrites rows validates them here, on
//! whole tables. `SchemaEdit` presents a table as empty until it has been read, and then runs the
//! statement again (see the parent module). A validation must therefore not fail merely because a
//! table looks empty.
//!
//! For example, adding a foreign key from `orders` to `users` takes three runs. The first asks for
//! the rows of `orders`. The second finds keys in them, and asks for the rows of `users`. Only the
//! third can tell that a parent is missing.

use super::SchemaEdit;
use super::drop::require_cascade;
use crate::gateway::ddl::time_partitions::check_partitioned_index;
use crate::gateway::dml::foreign_keys::{
    convert_to_parent_keys, distinct_keys, missing_parent_error,
};
use crate::gateway::dml::plan::column_positions;
use alloc::{format, rc::Rc, string::String, vec::Vec};
use shardlab_sql_query::bind::{BoundCheck, DmlTarget};
use shardlab_sql_query::catalog::{Catalog, Check, ChildKey, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::constraints::references;
use shardlab_sql_query::naming::generate_name;
use shardlab_sql_query::table_version::IndexState;
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::schema::{self, DropOptions, UniqueConstraint};
use shardlab_sql_syntax::statement::{CreateTable, ForeignKey, IndexScope};
use shardlab_sql_syntax::{quote_identifier, replace_tokens};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::limits::MAX_CONSTRAINTS;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// Generates a name for a constraint or an index that neither the table nor the catalog uses yet.
pub(crate) fn choose_name(
    catalog: &Catalog,
    table: &Table,
    columns: &[usize],
    suffix: &str,
) -> String {
    // The name of a primary key does not list its columns.
    let columns: &[usize] = if suffix == "pkey" { &[] } else { columns };
    let column_names: Vec<&str> =
        columns.iter().map(|position| table.columns[*position].name.as_str()).collect();
    choose_name_for_keys(catalog, table, &column_names, suffix)
}

/// Like `choose_name`, for keys that need not be columns.
pub(crate) fn choose_name_for_keys(
    catalog: &Catalog,
    table: &Table,
    key_names: &[&str],
    suffix: &str,
) -> String {
    let is_taken = |name: &str| {
        has_constraint(table, name)
            || table.indexes.iter().any(|index| index.name == name)
            || catalog.relation_kind(name).is_some()
    };
    generate_name(table.relation_name(), key_names, suffix, is_taken)
}

fn has_constraint(table: &Table, name: &str) -> bool {
    table.checks.iter().any(|check| check.name == name)
        || table.foreign_keys.iter().any(|key| key.name == name)
        || table.indexes.iter().any(|index| index.is_constraint && index.name == name)
}

fn require_constraint(table: &Table, name: &Ident) -> SqlResult<()> {
    if has_constraint(table, &name.text) {
        return Ok(());
    }
    let message =
        format!("constraint \"{}\" of relation \"{}\" does not exist", name.text, table.name);
    Err(SqlError::at(SqlState::UndefinedObject, name.span, message))
}

fn require_unused_name(table: &Table, name: &Ident) -> SqlResult<()> {
    if !has_constraint(table, &name.text) {
        return Ok(());
    }
    let message =
        format!("constraint \"{}\" of relation \"{}\" already exists", name.text, table.name);
    Err(SqlError::at(SqlState::DuplicateObject, name.span, message))
}

fn require_distinct_columns(key: &UniqueConstraint) -> SqlResult<()> {
    for (position, column) in key.columns.iter().enumerate() {
        if key.columns[..position].iter().any(|earlier| earlier.text == column.text) {
            let kind = if key.primary { "primary key" } else { "unique" };
            let message = format!("column \"{}\" appears twice in {kind} constraint", column.text);
            return Err(SqlError::at(SqlState::DuplicateColumn, column.span, message));
        }
    }
    Ok(())
}

/// Whether a unique key consists of exactly these columns, in any order.
fn has_unique_key(indexes: &[Index], columns: &[usize]) -> bool {
    indexes.iter().any(|index| {
        index.is_unique_key()
            && index.columns.len() == columns.len()
            && index.columns.iter().all(|column| columns.contains(column))
    })
}

/// One half of a qualified name such as `t.a`.
#[derive(Clone, Copy)]
pub(super) enum NamePart {
    Table,
    Column,
}

/// Replaces a name in the texts of the table's checks, in which every column is qualified. Errors
/// quote those texts, and the data generator evaluates them.
pub(super) fn rename_in_checks(table: &mut Table, part: NamePart, old: &str, new: &str) {
    for check in &mut table.checks {
        let text = check.text.as_str();
        check.text = replace_tokens(text, |token| {
            let is_part = match part {
                NamePart::Table => text[token.end()..].starts_with('.'),
                NamePart::Column => text[..token.start].ends_with('.'),
            };
            (is_part && token.name().as_deref() == Some(old)).then(|| quote_identifier(new))
        });
    }
}

pub(super) fn drop_constraint(
    table: &mut Table,
    name: &Ident,
    options: DropOptions,
) -> SqlResult<()> {
    if !options.if_exists {
        require_constraint(table, name)?;
    }
    table.checks.retain(|check| check.name != name.text);
    table.foreign_keys.retain(|key| key.name != name.text);
    table.indexes.retain(|index| !index.is_constraint || index.name != name.text);
    Ok(())
}

/// Fails unless `table` has room for this many further constraints or indexes.
pub(crate) fn check_constraint_limit(table: &Table, added: usize) -> SqlResult<()> {
    let existing = table.indexes.len() + table.checks.len() + table.foreign_keys.len();
    if existing + added > MAX_CONSTRAINTS {
        let message = format!("tables can have at most {MAX_CONSTRAINTS} constraints and indexes");
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
    }
    Ok(())
}

impl SchemaEdit<'_, '_> {
    /// Adds the constraints of a CREATE TABLE, or of an ALTER TABLE ... ADD, which has the same
    /// syntax tree.
    pub(super) fn add_constraints(
        &mut self,
        table: &mut Table,
        create: &CreateTable,
    ) -> SqlResult<()> {
        let added =
            create.unique_constraints.len() + create.checks.len() + create.foreign_keys.len();
        check_constraint_limit(table, added)?;
        create
            .unique_constraints
            .iter()
            .try_for_each(|spec| self.add_unique(table, create, spec))?;
        for schema::CheckConstraint { name, condition: expr } in &create.checks {
            let check = self.bind_check(table, name.as_ref(), expr)?;
            if !create.skips_validation {
                self.validate_check(table, &check)?;
            }
            table.checks.push(check);
        }
        for spec in &create.foreign_keys {
            let key = self.bind_foreign_key(table, spec)?;
            // The rows of a table that this statement creates are validated when it is filled.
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
        if let Some(name) = name
            && !self.cx.gateway.settings.dialect.is_sqlite()
        {
            require_unused_name(table, name)?;
            return Ok(name.text.clone());
        }
        Ok(choose_name(&self.cx.gateway.catalog, table, columns, suffix))
    }

    fn add_unique(
        &mut self,
        table: &mut Table,
        create: &CreateTable,
        spec: &UniqueConstraint,
    ) -> SqlResult<()> {
        let (columns, primary) = (column_positions(table, &spec.columns)?, spec.primary);
        if primary && table.indexes.iter().any(|index| index.primary) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                spec.columns[0].span,
                "multiple primary keys are not allowed",
            ));
        }
        let mut index = Index {
            id: 0,
            state: IndexState::READY,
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
        if !self.cx.gateway.settings.dialect.is_sqlite() {
            require_distinct_columns(spec)?;
            if let Some(name) = &spec.name {
                // A table that is being created is not in the catalog yet.
                if name.text == table.name {
                    let message = format!("table \"{}\" already exists", name.text);
                    return Err(SqlError::at(SqlState::DuplicateTable, name.span, message));
                }
                self.cx.gateway.check_name_conflict(name, /* if_not_exists */ false)?;
            }
            if primary {
                for position in &index.columns {
                    self.set_not_null(table, *position)?;
                }
            }
        } else if primary && let [position] = index.columns[..] {
            // SQLite lets a primary key be NULL, and makes an INTEGER one an alias of the row ID.
            let column = create
                .columns
                .get(position)
                .filter(|column| column.name.text == spec.columns[0].text);
            table.rowid_alias =
                column.is_some_and(|column| column.can_alias_rowid).then_some(position);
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
        let columns: Vec<_> = (0..table.columns.len())
            .filter(|position| references(&condition.expr, *position))
            .collect();
        // As in PostgreSQL, a generated name mentions a column only if the check uses no other.
        let named_columns: &[usize] = if columns.len() == 1 { &columns } else { &[] };
        let name = self.constraint_name(table, name, named_columns, "check")?;
        Ok(Check { name, text, condition })
    }

    /// The table that a foreign key of `child` references, which may be the edited `child` itself.
    fn parent(&self, child: &Table, name: &str) -> SqlResult<Rc<Table>> {
        if child.name == name {
            return Ok(Rc::new(child.clone()));
        }
        self.cx.resolve_table(&Ident { text: name.into(), span: Span::default() })
    }

    fn bind_foreign_key(
        &self,
        table: &Table,
        spec: &ForeignKey,
    ) -> SqlResult<ForeignKeyConstraint> {
        let ForeignKey { on_delete, on_update, deferral, .. } = *spec;
        let span = spec.referenced_table.span;
        let parent = self
            .parent(table, &spec.referenced_table.text)
            .map_err(|error| error.with_span(span))?;
        if parent.is_temporary != table.is_temporary {
            let message = "a foreign key cannot link a temporary table with a permanent one";
            return Err(SqlError::at(SqlState::InvalidTableDefinition, span, message));
        }
        let columns = column_positions(table, &spec.columns)?;
        let referenced_columns = match parent.indexes.iter().find(|index| index.primary) {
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
            constants: Vec::new(),
            on_delete,
            on_update,
            deferral,
            created_at: self.cx.txn_id(),
        };
        self.check_key_types(table, &key, &parent).map_err(|error| error.with_span(span))?;
        Ok(key)
    }

    /// Fails unless each column of the foreign key has a type that can reference its parent column.
    fn check_key_types(
        &self,
        child: &Table,
        key: &ForeignKeyConstraint,
        parent: &Table,
    ) -> SqlResult<()> {
        if self.cx.gateway.settings.dialect.is_sqlite() {
            return Ok(());
        }
        for (column, referenced) in key.columns.iter().zip(&key.referenced_columns) {
            let source = child.columns[*column].data_type;
            let target = parent.columns[*referenced].data_type;
            // As in PostgreSQL, the types must be comparable, and only an integer may reference an
            // integer.
            let is_valid_sql =
                source.is_comparable_with(target) && (source.is_integer() || !target.is_integer());
            // A check looks up the child's values in the parent without converting them. That works
            // for an integer among numbers, for a string, and for types that are stored alike.
            let needs_no_conversion = source.has_same_representation(target) || source.is_string();
            let is_supported = source == target
                || (source.is_integer() && target.is_number())
                || (is_valid_sql && needs_no_conversion);
            if is_supported {
                continue;
            }
            let subject =
                format!("foreign key \"{}\" from {} to {}", key.name, source.name(), target.name());
            return Err(if is_valid_sql {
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
        self.validated.push(check.name.clone());
        self.read(table).iter().try_for_each(|row| {
            table.enforce_check(check, row, &self.cx.settings(), &self.cx.session.memory)
        })
    }

    fn validate_foreign_key(&mut self, child: &Table, key: &ForeignKeyConstraint) -> SqlResult<()> {
        self.validated.push(key.name.clone());
        let rows = self.read(child);
        self.require_parents(child, key, &rows)
    }

    /// Fails if one of `rows`, which belong to `child`, has no parent under `key`.
    pub(super) fn require_parents(
        &mut self,
        child: &Table,
        key: &ForeignKeyConstraint,
        rows: &[Row],
    ) -> SqlResult<()> {
        let parent = self.parent(child, &key.referenced_table)?;
        self.check_key_types(child, key, &parent)?;
        let mut used = distinct_keys(rows.iter(), &key.columns).list;
        convert_to_parent_keys(&mut used, child, &parent, key, self.cx.gateway.settings.dialect);
        if used.is_empty() {
            return Ok(());
        }
        let present = distinct_keys(self.stored_rows(&parent).iter(), &key.referenced_columns).set;
        // An unread table looks empty, so a missing parent counts only once all tables are read.
        let is_violated =
            self.unread.is_empty() && used.iter().any(|used_key| present.find(used_key).is_none());
        if is_violated { Err(missing_parent_error(child, key)) } else { Ok(()) }
    }

    /// Fails if a foreign key references one of `rows`, which are about to leave `parent`. Orphans
    /// that a NOT VALID key already tolerates do not matter.
    pub(super) fn require_unreferenced(&mut self, parent: &Table, rows: &[Row]) -> SqlResult<()> {
        let catalog = self.cx.gateway.catalog.clone();
        for ChildKey { child, key } in catalog.referencing(&parent.name) {
            let leaving = distinct_keys(rows.iter(), &key.referenced_columns).set;
            let mut used = distinct_keys(self.stored_rows(child).iter(), &key.columns).list;
            convert_to_parent_keys(&mut used, child, parent, key, self.cx.gateway.settings.dialect);
            if used.iter().any(|used_key| leaving.find(used_key).is_some()) {
                return Err(missing_parent_error(child, key));
            }
        }
        Ok(())
    }

    /// Stores the table, and validates the constraints that span rows after its rows have changed.
    pub(super) fn validate_keys(&mut self, table: &Table) -> SqlResult<()> {
        self.validate_changed_keys(table, |_| true)
    }

    /// Like `validate_keys`, but skips a foreign key unless `has_changed` holds for its columns in
    /// `table`. Such a key may be NOT VALID, so that old rows are allowed to violate it.
    pub(super) fn validate_changed_keys(
        &mut self,
        table: &Table,
        has_changed: impl Fn(&[usize]) -> bool,
    ) -> SqlResult<()> {
        for index in &table.indexes {
            table.check_unique(index, self.stored_rows(table))?;
        }
        self.store(table.clone());
        for key in table.foreign_keys.iter().filter(|key| has_changed(&key.columns)) {
            self.validate_foreign_key(table, key)?;
        }
        let catalog = self.cx.gateway.catalog.clone();
        catalog
            .referencing(&table.name)
            .filter(|reference| has_changed(&reference.key.referenced_columns))
            .try_for_each(|ChildKey { child, key }| self.validate_foreign_key(child, key))
    }

    pub(super) fn validate_constraint(&mut self, table: &Table, name: &Ident) -> SqlResult<()> {
        require_constraint(table, name)?;
        for check in table.checks.iter().filter(|check| check.name == name.text) {
            self.validate_check(table, check)?;
        }
        for key in table.foreign_keys.iter().filter(|key| key.name == name.text) {
            self.validate_foreign_key(table, key)?;
        }
        Ok(())
    }

    pub(super) fn rename_constraint(
        &self,
        table: &mut Table,
        old: &Ident,
        new: &Ident,
    ) -> SqlResult<()> {
        require_constraint(table, old)?;
        let is_renamed = |index: &Index| index.is_constraint && index.name == old.text;
        if let Some(position) = table.indexes.iter().position(is_renamed) {
            // The constraint's index is a relation, so its name must be free in the schema too.
            self.cx.gateway.check_name_conflict(new, /* if_not_exists */ false)?;
            require_unused_name(table, new)?;
            table.indexes[position].name.clone_from(&new.text);
            return Ok(());
        }
        require_unused_name(table, new)?;
        let check_names = table.checks.iter_mut().map(|check| &mut check.name);
        let key_names = table.foreign_keys.iter_mut().map(|key| &mut key.name);
        for name in check_names.chain(key_names).filter(|name| **name == old.text) {
            name.clone_from(&new.text);
        }
        Ok(())
    }

    /// Drops the foreign keys whose referenced table or unique key is gone.
    pub(super) fn drop_dangling_keys(&mut self, cascade: bool) -> SqlResult<()> {
        let tables = self.cx.gateway.catalog.tables.clone();
        let is_intact = |key: &ForeignKeyConstraint| {
            tables
                .get(&key.referenced_table)
                .is_some_and(|parent| has_unique_key(&parent.indexes, &key.referenced_columns))
        };
        let children = self.cx.gateway.catalog.tables.values_mut();
        for table in children.filter(|child| !child.foreign_keys.iter().all(is_intact)) {
            require_cascade(cascade, "table", &table.name)?;
            Rc::make_mut(table).foreign_keys.retain(is_intact);
        }
        Ok(())
    }
}
