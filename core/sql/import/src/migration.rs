//! Applies DROP, RENAME and changes of type to the drafts.
//!
//! A directory of migrations describes a schema by its history. An import leaves such statements
//! for the engine to run, but `Definitions` runs nothing, and so replays them here. For example,
//! after `CREATE TABLE t (a int UNIQUE, b int)`, the action `RENAME a TO c` changes the name in the
//! column and in its key. `DROP COLUMN c` then removes both, as PostgreSQL would.
//!
//! The crate's documentation defines the terms.

use crate::SchemaImporter;
use crate::draft::{GeneratedClause, Generation, TableDistribution, TableDraft};
use crate::lexer::{Token, TokenKind, tokenize};
use crate::reader::{QualifiedName, TokenReader, split_commas};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::naming::generate_name;

/// The positions at which an expression refers to the column `name`. The same word may also be a
/// function, a type or a field, as in `date(a)`, `a::date` and `extract(year FROM a)`.
fn column_references(tokens: &[Token], name: &str) -> Vec<usize> {
    let is_reference = |&position: &usize| {
        let follows = |words: &[&str]| {
            TokenReader::new(&tokens[position.saturating_sub(words.len())..position]).at(words)
        };
        let mut rest = TokenReader::new(&tokens[position..]);
        if rest.name().as_deref() != Some(name) {
            return false;
        }
        let starts_literal = rest.peek().is_some_and(|next| next.kind == TokenKind::StringLiteral);
        let is_type = starts_literal || follows(&["::"]) || follows(&["as"]);
        !(is_type || follows(&["extract", "("]) || rest.at(&["("]) || rest.at(&["."]))
    };
    (0..tokens.len()).filter(is_reference).collect()
}

/// Whether `reference` can mean `table`. The search path is unknown, so a missing schema fits any.
fn may_refer_to(reference: &QualifiedName, table: &QualifiedName) -> bool {
    let schemas = reference.schema.as_ref().zip(table.schema.as_ref());
    reference.name == table.name && schemas.is_none_or(|(left, right)| left == right)
}

/// The declared or generated name of each constraint that has one.
fn constraint_names(draft: &mut TableDraft) -> impl Iterator<Item = &mut String> {
    let checks = draft.checks.iter_mut().map(|check| [&mut check.name, &mut check.generated_name]);
    let unique = draft.unique_keys.iter_mut().map(|key| [&mut key.name, &mut key.generated_name]);
    let foreign = draft.foreign_keys.iter_mut().map(|key| [&mut key.name, &mut key.generated_name]);
    checks.chain(unique).chain(foreign).flatten().flatten()
}

/// Gives PostgreSQL's default name to each constraint that has no name yet.
///
/// Two checks on `t.a` become `t_a_check` and `t_a_check1`. The second keeps its name if the first
/// is dropped or the column is renamed, so the names must be stored before any such change.
fn name_constraints(draft: &mut TableDraft) {
    let mut taken: BTreeSet<String> = constraint_names(draft).map(|name| name.clone()).collect();
    taken.extend(draft.indexes.iter().map(|index| index.name.clone()));
    let mut generate = |columns: &[String], suffix: &str| {
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        let name =
            generate_name(&draft.source_name.name, &columns, suffix, |name| taken.contains(name));
        taken.insert(name.clone());
        name
    };
    for check in draft.checks.iter_mut().filter(|check| check.name.is_none()) {
        check.generated_name.get_or_insert_with(|| {
            let is_used = |name: &&String| !column_references(&check.condition, name).is_empty();
            let names = draft.columns.iter().map(|column| &column.name);
            let used: Vec<String> = names.filter(is_used).cloned().collect();
            // The name mentions a column only if the check uses no other.
            generate(if used.len() == 1 { &used } else { &[] }, "check")
        });
    }
    for key in draft.unique_keys.iter_mut().filter(|key| key.name.is_none()) {
        key.generated_name.get_or_insert_with(|| {
            if key.primary { generate(&[], "pkey") } else { generate(&key.columns, "key") }
        });
    }
    for key in draft.foreign_keys.iter_mut().filter(|key| key.name.is_none()) {
        key.generated_name.get_or_insert_with(|| generate(&key.columns, "fkey"));
    }
}

/// Removes the constraint or index called `name`.
fn drop_constraint(draft: &mut TableDraft, name: &str) {
    let matches = |declared: &Option<String>, generated: &Option<String>| {
        declared.as_deref().or(generated.as_deref()) == Some(name)
    };
    // Rails renames a primary key along with its table, by an ALTER INDEX that is not replayed.
    if name == format!("{}_pkey", draft.source_name.name) {
        draft.unique_keys.retain(|key| !key.primary || key.name.is_some());
    }
    draft.unique_keys.retain(|key| !matches(&key.name, &key.generated_name));
    draft.foreign_keys.retain(|key| !matches(&key.name, &key.generated_name));
    draft.checks.retain(|check| !matches(&check.name, &check.generated_name));
    draft.indexes.retain(|index| index.name != name);
}

/// Removes a column, with every constraint and index that mentions it.
fn drop_column(draft: &mut TableDraft, name: &String) {
    let mentions = |tokens: &[Token]| !column_references(tokens, name).is_empty();
    draft.columns.retain(|column| column.name != *name);
    draft.unique_keys.retain(|key| !key.columns.contains(name));
    draft.foreign_keys.retain(|key| !key.columns.contains(name));
    draft.checks.retain(|check| !mentions(&check.condition));
    draft.indexes.retain(|index| !mentions(&tokenize(&index.definition_sql)));
}

impl SchemaImporter {
    /// Applies the rest of a DROP statement. Objects other than tables, indexes, views and
    /// sequences are ignored.
    pub(crate) fn read_drop(&mut self, mut reader: TokenReader<'_>) {
        reader.eat(&["materialized"]);
        let kind = reader.eat_any(&["table", "index", "view", "sequence"]);
        reader.eat(&["concurrently"]);
        reader.eat(&["if", "exists"]);
        for mut item in split_commas(reader.tokens).into_iter().map(TokenReader::new) {
            let Some(path) = item.qualified_name() else { continue };
            // MySQL writes `DROP INDEX name ON table`, because its index names are unique only per
            // table.
            let table = if item.eat(&["on"]) { item.name() } else { None };
            match kind {
                Some("table") => {
                    if reader.clone().skip_to(&["cascade"]) {
                        self.drop_references_to(&path);
                    }
                    self.drafts.retain(|draft| !draft.source_name.is_same_object(&path));
                }
                Some("sequence") => self.sequences.retain(|sequence| sequence.name != path.name),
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

    /// Removes the foreign keys to a dropped table, which a new table of that name must not
    /// inherit.
    fn drop_references_to(&mut self, table: &QualifiedName) {
        for draft in &mut self.drafts {
            name_constraints(draft);
            draft.foreign_keys.retain(|key| !key.referenced_table.is_same_object(table));
        }
    }

    /// Applies the rest of MySQL's `RENAME TABLE a TO b, c TO d`, from left to right.
    pub(crate) fn rename_tables(&mut self, reader: TokenReader<'_>, line: u32) {
        for mut item in split_commas(reader.tokens).into_iter().map(TokenReader::new) {
            let old = item.qualified_name().unwrap_or_default();
            item.eat(&["to"]);
            let Some((index, new)) = self.draft_index(&old).zip(item.qualified_name()) else {
                self.warn(line, &old.name, "RENAME TABLE skipped: table does not exist");
                continue;
            };
            let mut draft = core::mem::take(&mut self.drafts[index]);
            self.rename_table(&mut draft, &new.name);
            self.drafts[index] = draft;
        }
    }

    /// Applies an action of ALTER TABLE that drops, renames or changes a type. Returns `None` if
    /// the action is of another kind or is incomplete.
    pub(crate) fn migrate(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) -> Option<()> {
        name_constraints(draft);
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
        } else if reader.eat(&["rename", "constraint"]) {
            let old = reader.name()?;
            reader.eat(&["to"]);
            *constraint_names(draft).find(|name| **name == old)? = reader.name()?;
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
        let old = draft.source_name.clone();
        draft.source_name.name = new.into();
        draft.name = new.into();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|child| &mut child.foreign_keys);
        for key in keys.filter(|key| may_refer_to(&key.referenced_table, &old)) {
            key.referenced_table.name = new.into();
        }
    }

    /// Renames a column throughout its table, and in the foreign keys that refer to it.
    pub(crate) fn rename_column(&mut self, draft: &mut TableDraft, old: &str, new: &str) {
        let rename = |name: &mut String| {
            if *name == old {
                *name = new.into();
            }
        };
        let rename_in = |tokens: &mut [Token]| {
            for position in column_references(tokens, old) {
                tokens[position].kind = TokenKind::QuotedIdent;
                tokens[position].text = new.into();
            }
        };
        let rename_in_sql = |sql: &mut String| {
            let mut tokens = tokenize(sql);
            rename_in(&mut tokens);
            *sql = self.translate(&tokens);
        };
        draft.columns.iter_mut().map(|column| &mut column.name).for_each(rename);
        draft.unique_keys.iter_mut().flat_map(|key| &mut key.columns).for_each(rename);
        draft.foreign_keys.iter_mut().flat_map(|key| &mut key.columns).for_each(rename);
        draft.checks.iter_mut().for_each(|check| rename_in(&mut check.condition));
        draft.indexes.iter_mut().for_each(|index| rename_in_sql(&mut index.definition_sql));
        for column in &mut draft.columns {
            if let Some(GeneratedClause { kind: Generation::Computed(expression), sql }) =
                &mut column.generated
            {
                rename_in_sql(expression);
                *sql = format!("generated always as ({expression}) stored");
            }
        }
        match &mut draft.distribution {
            TableDistribution::Hash(columns) | TableDistribution::VendorHash(columns, _) => {
                columns.iter_mut().for_each(rename);
            }
            TableDistribution::Range(column) | TableDistribution::List(column) => rename(column),
            TableDistribution::Native(sql) => rename_in_sql(sql),
            TableDistribution::Unspecified | TableDistribution::Reference => {}
        }
        let table = draft.source_name.clone();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|child| &mut child.foreign_keys);
        keys.filter(|key| may_refer_to(&key.referenced_table, &table))
            .flat_map(|key| &mut key.referenced_columns)
            .for_each(rename);
    }
}
