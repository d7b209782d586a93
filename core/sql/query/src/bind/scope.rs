//! Resolves column names to column IDs.
//!
//! Each query level has a [`Scope`] with the relations of its FROM clause, and a link to the scope
//! of the enclosing query. A name is looked up from the innermost level outwards, and must be
//! unambiguous at the first level that has it. For example, in
//! `SELECT (SELECT a + b FROM u) FROM t`, `a` is `u.a` if `u` has such a column, and otherwise a
//! correlated reference to `t.a`.
//!
//! Every table also has a hidden `rowid`. PostgreSQL has no such column, so it must not change the
//! meaning of a query that PostgreSQL accepts. It is therefore found only if no level declares a
//! column of that name.

use crate::catalog::Table;
use crate::plan::{ColumnId, ColumnSet};
use crate::system_names::column_refusal;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::text::nearest;
use shardlab_sql_syntax::ast::{Ident, ROW_ID_QUALIFIER};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The relations visible at one query level, linked to the enclosing levels.
#[derive(Clone, Debug, Default)]
pub struct Scope<'s> {
    pub(super) relations: Vec<ScopeRelation>,
    pub(super) parent: Option<&'s Self>,
}

/// An item of a FROM clause, under its alias if it has one.
#[derive(Clone, Debug)]
pub(super) struct ScopeRelation {
    /// `None` for unnamed relations, such as the merged columns of a USING join.
    pub(super) name: Option<String>,
    pub(super) columns: Vec<ScopeColumn>,
    pub(super) presence: RowPresence,
}

/// How to tell a relation's own rows from the NULLs with which an outer join pads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowPresence {
    /// No outer join pads the relation as a whole.
    Always,
    /// This column is NULL only in the padding.
    UnlessNull(ColumnId),
    /// The relation is padded, but each of its columns may also be NULL in a row of its own.
    Unknown,
}

/// A name by which a column can be referenced.
#[derive(Clone, Debug)]
pub(super) struct ScopeColumn {
    pub(super) name: String,
    pub(super) id: ColumnId,
    pub(super) visibility: ColumnVisibility,
}

/// The kinds of reference that find a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ColumnVisibility {
    /// Visible by name and in `*`.
    Normal,
    /// Needs a table qualifier, for example because USING merged the column.
    QualifiedOnly,
    /// Visible by name but not in `*`, like `rowid`.
    Hidden,
}

impl<'s> Scope<'s> {
    /// The scope of a single table, whose scan has the given `columns`.
    pub(super) fn for_table(table: &Table, alias: Option<&Ident>, columns: &[ColumnId]) -> Self {
        let names = table.columns.iter().map(|column| column.name.as_str());
        let name = alias.map_or(table.relation_name(), |alias| &alias.text);
        let relation = ScopeRelation::new(Some(name.clone()), names, columns);
        Self { relations: vec![relation], parent: None }
    }

    /// The innermost scope that has the relation, or else this one.
    pub(super) fn level_of(&self, table: &Ident) -> &Self {
        let mut levels = core::iter::successors(Some(self), |level| level.parent);
        levels
            .find(|level| {
                level.relations.iter().any(|relation| relation.name.as_ref() == Some(&table.text))
            })
            .unwrap_or(self)
    }

    /// Resolves a column in the innermost scope that declares it, or else as a hidden column.
    pub(super) fn resolve(&self, table: Option<&Ident>, name: &Ident) -> SqlResult<ColumnId> {
        let levels = || core::iter::successors(Some(self), |level| level.parent);
        for level in levels() {
            if let Some(id) = level.resolve_local(table, name)? {
                return Ok(id);
            }
        }
        let table = table.filter(|table| table.text != ROW_ID_QUALIFIER);
        for level in levels() {
            if let Some(id) = level.find_column(table, name, &[ColumnVisibility::Hidden])? {
                return Ok(id);
            }
        }
        Err(self.unresolved_error(table, name))
    }

    /// Resolves a column of the table that a statement modifies, which is the first relation.
    pub(super) fn resolve_target_column(&self, name: &Ident) -> SqlResult<ColumnId> {
        let mut columns = self.relations.iter().take(1).flat_map(|relation| &relation.columns);
        columns
            .find(|column| column.name == name.text)
            .map(|column| column.id)
            .ok_or_else(|| self.unresolved_error(None, name))
    }

    /// The relation called `name` in the innermost scope that has one.
    pub(super) fn relation(&self, name: &Ident) -> Option<&ScopeRelation> {
        let local =
            self.relations.iter().find(|relation| relation.name.as_ref() == Some(&name.text));
        local.or_else(|| self.parent?.relation(name))
    }

    /// Resolves a declared column at this level only.
    pub(super) fn resolve_local(
        &self,
        table: Option<&Ident>,
        name: &Ident,
    ) -> SqlResult<Option<ColumnId>> {
        let visibilities: &[_] = match table {
            Some(_) => &[ColumnVisibility::Normal, ColumnVisibility::QualifiedOnly],
            None => &[ColumnVisibility::Normal],
        };
        self.find_column(table, name, visibilities)
    }

    /// Finds a column of this level with one of the `visibilities`. Fails if different ones match.
    fn find_column(
        &self,
        table: Option<&Ident>,
        name: &Ident,
        visibilities: &[ColumnVisibility],
    ) -> SqlResult<Option<ColumnId>> {
        let mut found = None;
        for relation in &self.relations {
            if table.is_some_and(|table| relation.name.as_ref() != Some(&table.text)) {
                continue;
            }
            for column in relation.columns.iter().filter(|column| column.name == name.text) {
                if !visibilities.contains(&column.visibility) {
                    continue;
                }
                if found.is_some_and(|id| id != column.id) {
                    let message = format!("column reference \"{}\" is ambiguous", name.text);
                    return Err(SqlError::at(SqlState::AmbiguousColumn, name.span, message)
                        .hint("qualify the column with a table name"));
                }
                found = Some(column.id);
            }
        }
        Ok(found)
    }

    /// Whether `referenced` has a column of an enclosing scope and none of this one.
    pub(super) fn has_only_outer_references(&self, referenced: &ColumnSet) -> bool {
        let mut outer_levels = core::iter::successors(self.parent, |level| level.parent);
        !self.defines_any(referenced) && outer_levels.any(|level| level.defines_any(referenced))
    }

    /// Whether one of the columns belongs to this level.
    fn defines_any(&self, referenced: &ColumnSet) -> bool {
        let mut columns = self.relations.iter().flat_map(|relation| &relation.columns);
        columns.any(|column| referenced.contains(column.id))
    }

    /// The error for a missing table or column, which suggests the most similar visible name.
    fn unresolved_error(&self, table: Option<&Ident>, name: &Ident) -> SqlError {
        if let Some(refusal) = column_refusal(name) {
            return refusal;
        }
        let (mut tables, mut columns) = (Vec::new(), Vec::new());
        let mut scope = Some(self);
        while let Some(current) = scope {
            for relation in &current.relations {
                tables.extend(relation.name.as_deref());
                let matches_table =
                    table.is_none_or(|table| relation.name.as_ref() == Some(&table.text));
                let candidates = relation.columns.iter().filter(|column| {
                    column.visibility != ColumnVisibility::Hidden && matches_table
                });
                columns.extend(candidates.map(|column| column.name.as_str()));
            }
            scope = current.parent;
        }
        match table {
            Some(table) if !tables.contains(&table.text.as_str()) => {
                let message = format!("missing FROM-clause entry for table \"{}\"", table.text);
                SqlError::at(SqlState::UndefinedTable, table.span, message)
                    .with_suggestion(nearest(&table.text, tables.into_iter()))
            }
            _ => {
                let message = format!("column \"{}\" does not exist", name.text);
                SqlError::at(SqlState::UndefinedColumn, name.span, message)
                    .with_suggestion(nearest(&name.text, columns.into_iter()))
            }
        }
    }
}

impl ScopeRelation {
    /// A column beyond the end of `names` becomes the hidden `rowid`.
    pub(super) fn new<'n>(
        name: Option<String>,
        names: impl Iterator<Item = &'n str>,
        columns: &[ColumnId],
    ) -> Self {
        let names = names
            .map(|name| (name, ColumnVisibility::Normal))
            .chain([("rowid", ColumnVisibility::Hidden)]);
        let columns = names
            .zip(columns)
            .map(|((name, visibility), id)| ScopeColumn { name: name.into(), id: *id, visibility })
            .collect();
        Self { name, columns, presence: RowPresence::Always }
    }
}
