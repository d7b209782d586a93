//! Applies DROP, RENAME and changes of type to the drafts.
//!
//! A directory of migrations describes a schema by its history. An import leaves such statements
//! for the engine to run, but `Definitions` runs nothing, and so replays them here. For example,
//! after `CREATE TABLE t (a int UNIQUE, b int)`, the action `RENAME a TO c` changes the name in the
//! column and in its key. `DROP COLUMN c` then removes both, as PostgreSQL would.
//!
//! The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::draft::TableDraft;
use crate::lexer::{Token, TokenKind, tokenize};
use crate::reader::{TokenReader, split_commas};
use alloc::format;
use alloc::string::String;

fn is_named(token: &Token, name: &str) -> bool {
    matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent) && token.text == name
}

/// Removes the constraint or index called `name`.
fn drop_constraint(draft: &mut TableDraft, name: &str) {
    // A key that was declared without a name has PostgreSQL's default, such as `t_a_b_key`.
    let matches = |declared: &Option<String>, columns: &[String], suffix: &str| match declared {
        Some(declared) => declared == name,
        None if suffix == "pkey" => name == format!("{}_pkey", draft.name),
        None => name == format!("{}_{}_{suffix}", draft.name, columns.join("_")),
    };
    draft
        .unique_keys
        .retain(|key| !matches(&key.name, &key.columns, if key.primary { "pkey" } else { "key" }));
    draft.foreign_keys.retain(|key| !matches(&key.name, &key.columns, "fkey"));
    // Of several unnamed checks with the same default name, PostgreSQL gives it to the first.
    let position = draft.checks.iter().position(|check| match &check.name {
        Some(declared) => declared == name,
        None => default_check_name(draft, &check.condition) == name,
    });
    if let Some(position) = position {
        draft.checks.remove(position);
    }
    draft.indexes.retain(|index| index.name != name);
}

/// PostgreSQL's name for an unnamed CHECK: `t_a_check` if `a` is its only column, else `t_check`.
fn default_check_name(draft: &TableDraft, condition: &[Token]) -> String {
    let names = draft.columns.iter().map(|column| &column.name);
    let mut mentioned = names.filter(|&name| condition.iter().any(|token| is_named(token, name)));
    match (mentioned.next(), mentioned.next()) {
        (Some(column), None) => format!("{}_{column}_check", draft.name),
        _ => format!("{}_check", draft.name),
    }
}

/// Removes a column, with every constraint and index that mentions it.
fn drop_column(draft: &mut TableDraft, name: &String) {
    let mentions = |tokens: &[Token]| tokens.iter().any(|token| is_named(token, name));
    draft.columns.retain(|column| column.name != *name);
    draft.unique_keys.retain(|key| !key.columns.contains(name));
    draft.foreign_keys.retain(|key| !key.columns.contains(name));
    draft.checks.retain(|check| !mentions(&check.condition));
    draft.indexes.retain(|index| !mentions(&tokenize(&index.definition_sql)));
}

impl SchemaImporter {
    /// Applies the rest of a DROP statement. Objects other than tables, indexes and views are
    /// ignored.
    pub(crate) fn read_drop(&mut self, mut reader: TokenReader<'_>) {
        reader.eat(&["materialized"]);
        let kind = reader.eat_any(&["table", "index", "view"]);
        reader.eat(&["concurrently"]);
        reader.eat(&["if", "exists"]);
        for mut item in split_commas(reader.tokens).into_iter().map(TokenReader::new) {
            let Some(path) = item.qualified_name() else { continue };
            // MySQL writes `DROP INDEX name ON table`, because its index names are unique only per
            // table.
            let table = if item.eat(&["on"]) { item.name() } else { None };
            match kind {
                Some("table") => {
                    self.drafts.retain(|draft| !draft.source_name.is_same_object(&path));
                }
                Some("view") => self.deferred.retain(|view| {
                    !view.view_name.as_ref().is_some_and(|name| name.is_same_object(&path))
                }),
                Some("index") => {
                    for draft in &mut self.drafts {
                        if table.as_ref().is_none_or(|table| *table == draft.name) {
                            draft.indexes.retain(|index| index.name != path.name);
                        }
                    }
                }
                _ => {}
            }
        }
    }

    /// Applies an action of ALTER TABLE that drops, renames or changes a type. Returns `None` if
    /// the action is of another kind or is incomplete.
    pub(crate) fn migrate(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) -> Option<()> {
        if reader.eat(&["drop", "primary", "key"]) {
            draft.unique_keys.retain(|key| !key.primary);
        } else if reader.eat(&["drop"]) {
            reader.eat(&["foreign"]);
            let kind = reader.eat_any(&["column", "constraint", "key", "index", "check"]);
            reader.eat(&["if", "exists"]);
            match kind {
                None | Some("column") => drop_column(draft, &reader.name()?),
                _ => drop_constraint(draft, &reader.name()?),
            }
        } else if reader.eat(&["rename", "to"]) {
            self.rename_table(draft, &reader.qualified_name()?.name);
        } else if reader.eat(&["rename"]) {
            reader.eat(&["column"]);
            let old = reader.name()?;
            if !reader.eat(&["to"]) {
                return None;
            }
            self.rename_column(draft, &old, &reader.name()?);
        } else if reader.eat(&["alter"]) {
            self.change_column_type(draft, reader)?;
        } else {
            return None;
        }
        Some(())
    }

    /// Applies `[COLUMN] name [SET DATA] TYPE type`. Returns `None` for any other change.
    fn change_column_type(
        &self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) -> Option<()> {
        reader.eat(&["column"]);
        let name = reader.name()?;
        reader.eat(&["set", "data"]);
        if !reader.eat(&["type"]) {
            return None;
        }
        let data_type = self.read_type(&mut reader)?;
        draft.columns.iter_mut().find(|column| column.name == name)?.data_type = data_type;
        Some(())
    }

    /// Renames a table, also in the foreign keys that refer to it. The caller has taken `draft` out
    /// of `drafts`, so its own keys are visited separately.
    fn rename_table(&mut self, draft: &mut TableDraft, new: &str) {
        let old = core::mem::replace(&mut draft.source_name.name, new.into());
        draft.name = new.into();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|child| &mut child.foreign_keys);
        for key in keys.filter(|key| key.referenced_table.name == old) {
            key.referenced_table.name = new.into();
        }
    }

    /// Renames a column in its table's constraints and indexes, and in the foreign keys that refer
    /// to it.
    pub(crate) fn rename_column(&mut self, draft: &mut TableDraft, old: &str, new: &str) {
        let rename = |name: &mut String| {
            if *name == old {
                *name = new.into();
            }
        };
        let rename_in = |tokens: &mut [Token]| {
            for token in tokens.iter_mut().filter(|token| is_named(token, old)) {
                token.kind = TokenKind::QuotedIdent;
                token.text = new.into();
            }
        };
        draft.columns.iter_mut().map(|column| &mut column.name).for_each(rename);
        draft.unique_keys.iter_mut().flat_map(|key| &mut key.columns).for_each(rename);
        draft.foreign_keys.iter_mut().flat_map(|key| &mut key.columns).for_each(rename);
        draft.checks.iter_mut().for_each(|check| rename_in(&mut check.condition));
        for index in &mut draft.indexes {
            let mut tokens = tokenize(&index.definition_sql);
            rename_in(&mut tokens);
            index.definition_sql = self.translate(&tokens);
        }
        let table = draft.source_name.name.clone();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|child| &mut child.foreign_keys);
        keys.filter(|key| key.referenced_table.name == table)
            .flat_map(|key| &mut key.referenced_columns)
            .for_each(rename);
    }
}
