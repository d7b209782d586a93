//! Column name resolution.

use crate::catalog::Table;
use crate::parse::ast::Name;
use crate::plan::{ColumnId, Ids};
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::text::nearest;

/// The relations visible at one query level, linked to the enclosing levels.
#[derive(Clone, Debug, Default)]
pub struct Scope<'s> {
    pub(super) sources: Vec<Visible>,
    pub(super) up: Option<&'s Self>,
}

#[derive(Clone, Debug)]
pub(super) struct Visible {
    /// `None` for unnamed relations, such as the merged columns of a USING join.
    pub(super) name: Option<String>,
    pub(super) columns: Vec<Seen>,
}

#[derive(Clone, Debug)]
pub(super) struct Seen {
    pub(super) name: String,
    pub(super) id: ColumnId,
    pub(super) how: How,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum How {
    /// Visible by name and in `*`.
    Plainly,
    /// Needs a table qualifier, for example because USING merged the column.
    Qualified,
    /// Visible by name but not in `*`, like `rowid`.
    Hidden,
}

impl<'s> Scope<'s> {
    pub(super) fn table(table: &Table, alias: Option<&Name>, columns: &[ColumnId]) -> Self {
        let names = table.columns.iter().map(|it| it.name.as_str());
        let name = alias.map_or(&table.name, |it| &it.text);
        let visible = Visible::new(Some(name.clone()), names, columns);
        Self { sources: vec![visible], up: None }
    }

    /// Resolves a column in the innermost scope that has it.
    pub(super) fn find(&self, table: Option<&Name>, name: &Name) -> Outcome<ColumnId> {
        let mut scope = Some(self);
        while let Some(here) = scope {
            if let Some(id) = here.find_here(table, name)? {
                return Ok(id);
            }
            scope = here.up;
        }
        Err(self.unknown(table, name))
    }

    pub(super) fn find_here(&self, table: Option<&Name>, name: &Name) -> Outcome<Option<ColumnId>> {
        let mut found = None;
        for source in &self.sources {
            if table.is_some_and(|table| source.name.as_ref() != Some(&table.text)) {
                continue;
            }
            for column in source.columns.iter().filter(|it| it.name == name.text) {
                if table.is_none() && column.how == How::Qualified {
                    continue;
                }
                if found.is_some_and(|id| id != column.id) {
                    let message = format!("{} is in more than one table", name.text);
                    return Err(Problem::at(name.span, message)
                        .hint("say which: put the name of the table before it, with a dot"));
                }
                found = Some(column.id);
            }
        }
        Ok(found)
    }

    /// Whether `referenced` has a column of an enclosing scope and none of this one.
    pub(super) fn is_outside(&self, named: &Ids) -> bool {
        let is_here = self.sources.iter().flat_map(|it| &it.columns).any(|it| named.has(it.id));
        !is_here && self.up.is_some_and(|up| up.has(named))
    }

    fn has(&self, named: &Ids) -> bool {
        self.sources.iter().flat_map(|it| &it.columns).any(|it| named.has(it.id))
            || self.up.is_some_and(|up| up.has(named))
    }

    fn unknown(&self, table: Option<&Name>, name: &Name) -> Problem {
        let (mut tables, mut columns) = (Vec::new(), Vec::new());
        let mut scope = Some(self);
        while let Some(here) = scope {
            for source in &here.sources {
                tables.extend(source.name.as_deref());
                let is_meant = table.is_none_or(|table| source.name.as_ref() == Some(&table.text));
                let plain = source.columns.iter().filter(|it| it.how != How::Hidden && is_meant);
                columns.extend(plain.map(|it| it.name.as_str()));
            }
            scope = here.up;
        }
        match table {
            Some(table) if !tables.contains(&table.text.as_str()) => {
                let message = format!("there is no table {} in this query", table.text);
                Problem::at(table.span, message).meant(nearest(&table.text, tables.into_iter()))
            }
            _ => {
                let message = format!("there is no column {}", name.text);
                Problem::at(name.span, message).meant(nearest(&name.text, columns.into_iter()))
            }
        }
    }
}

impl Visible {
    /// A column beyond the end of `names` becomes the hidden `rowid`.
    pub(super) fn new<'n>(
        name: Option<String>,
        names: impl Iterator<Item = &'n str>,
        columns: &[ColumnId],
    ) -> Self {
        let names = names.map(|name| (name, How::Plainly)).chain([("rowid", How::Hidden)]);
        let columns = names
            .zip(columns)
            .map(|((name, how), id)| Seen { name: name.into(), id: *id, how })
            .collect();
        Self { name, columns }
    }
}
