//! Column name resolution.

use crate::catalog::Table;
use crate::plan::{ColumnId, ColumnSet};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::text::nearest;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The relations visible at one query level, linked to the enclosing levels.
#[derive(Clone, Debug, Default)]
pub struct Scope<'s> {
    pub(super) relations: Vec<ScopeRelation>,
    pub(super) parent: Option<&'s Self>,
}

#[derive(Clone, Debug)]
pub(super) struct ScopeRelation {
    /// `None` for unnamed relations, such as the merged columns of a USING join.
    pub(super) name: Option<String>,
    pub(super) columns: Vec<ScopeColumn>,
}

#[derive(Clone, Debug)]
pub(super) struct ScopeColumn {
    pub(super) name: String,
    pub(super) id: ColumnId,
    pub(super) visibility: ColumnVisibility,
}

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
    pub(super) fn for_table(table: &Table, alias: Option<&Ident>, columns: &[ColumnId]) -> Self {
        let names = table.columns.iter().map(|it| it.name.as_str());
        let name = alias.map_or(table.relation_name(), |it| &it.text);
        let relation = ScopeRelation::new(Some(name.clone()), names, columns);
        Self { relations: vec![relation], parent: None }
    }

    /// The innermost scope that has the relation, or else this one.
    pub(super) fn level_of(&self, table: &Ident) -> &Self {
        let mut levels = core::iter::successors(Some(self), |it| it.parent);
        levels
            .find(|level| level.relations.iter().any(|it| it.name.as_ref() == Some(&table.text)))
            .unwrap_or(self)
    }

    /// Resolves a column in the innermost scope that has it.
    pub(super) fn resolve(&self, table: Option<&Ident>, name: &Ident) -> SqlResult<ColumnId> {
        let mut scope = Some(self);
        while let Some(current) = scope {
            if let Some(id) = current.resolve_local(table, name)? {
                return Ok(id);
            }
            scope = current.parent;
        }
        Err(self.unresolved_error(table, name))
    }

    /// Resolves a column of the table that a statement modifies, which is the first relation.
    pub(super) fn resolve_target_column(&self, name: &Ident) -> SqlResult<ColumnId> {
        let mut columns = self.relations.iter().take(1).flat_map(|it| &it.columns);
        columns
            .find(|it| it.name == name.text)
            .map(|it| it.id)
            .ok_or_else(|| self.unresolved_error(None, name))
    }

    pub(super) fn relation(&self, name: &Ident) -> Option<&ScopeRelation> {
        let local = self.relations.iter().find(|it| it.name.as_ref() == Some(&name.text));
        local.or_else(|| self.parent?.relation(name))
    }

    pub(super) fn resolve_local(
        &self,
        table: Option<&Ident>,
        name: &Ident,
    ) -> SqlResult<Option<ColumnId>> {
        let mut found = None;
        for relation in &self.relations {
            if table.is_some_and(|table| relation.name.as_ref() != Some(&table.text)) {
                continue;
            }
            for column in relation.columns.iter().filter(|it| it.name == name.text) {
                if table.is_none() && column.visibility == ColumnVisibility::QualifiedOnly {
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
        let is_local =
            self.relations.iter().flat_map(|it| &it.columns).any(|it| referenced.contains(it.id));
        !is_local && self.parent.is_some_and(|parent| parent.defines_any(referenced))
    }

    fn defines_any(&self, referenced: &ColumnSet) -> bool {
        self.relations.iter().flat_map(|it| &it.columns).any(|it| referenced.contains(it.id))
            || self.parent.is_some_and(|parent| parent.defines_any(referenced))
    }

    fn unresolved_error(&self, table: Option<&Ident>, name: &Ident) -> SqlError {
        if ["tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"].contains(&name.text.as_str()) {
            return shardlab_sql_value::error::unsupported(format_args!(
                "system column \"{}\"",
                name.text
            ))
            .with_span(name.span);
        }
        let (mut tables, mut columns) = (Vec::new(), Vec::new());
        let mut scope = Some(self);
        while let Some(current) = scope {
            for relation in &current.relations {
                tables.extend(relation.name.as_deref());
                let matches_table =
                    table.is_none_or(|table| relation.name.as_ref() == Some(&table.text));
                let candidates = relation
                    .columns
                    .iter()
                    .filter(|it| it.visibility != ColumnVisibility::Hidden && matches_table);
                columns.extend(candidates.map(|it| it.name.as_str()));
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
        Self { name, columns }
    }
}
