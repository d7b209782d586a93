//! Decides which foreign keys must wait for the rows of a dump.
//!
//! A dump fills its tables in alphabetical order, so `lines` may get its rows before the `orders`
//! that they refer to. `pg_dump` therefore adds the foreign keys last, and `mysqldump` turns them
//! off with `SET FOREIGN_KEY_CHECKS = 0`. As part of CREATE TABLE, such a key would reject those
//! rows. It is taken out of its draft instead, and an ALTER TABLE adds it after the rows.
//!
//! Statements are numbered by their position in the input. The crate's documentation defines drafts
//! and deferred statements, and `deferred` defines the `Effect` of a statement.

use crate::deferred::Effect;
use crate::draft::{ForeignKeyDraft, TableDraft};
use crate::reader::{TokenReader, split_commas};
use crate::{DeferredStatement, SchemaImporter};
use alloc::string::String;
use alloc::vec::Vec;

/// A foreign key that is added to `table` after the statement with the number `after`.
pub(crate) struct LateKey {
    pub(crate) table: String,
    pub(crate) key: ForeignKeyDraft,
    pub(crate) after: usize,
}

/// Whether `key` of the table `child` must exist when `statement` runs.
fn needs_key(statement: &DeferredStatement, child: &str, key: &ForeignKeyDraft) -> bool {
    if statement.number < key.statement_number {
        return false;
    }
    if statement.ignores_foreign_keys {
        // Even without checks, DDL can drop the key or change the names in its definition.
        return TokenReader::new(&statement.tokens).eat_any(&["alter", "drop"]).is_some()
            && (statement.mentions(child) || statement.mentions(&key.referenced_table.name));
    }
    match statement.effect {
        Effect::Neutral => false,
        Effect::Load => statement.mentions(child),
        Effect::Barrier => true,
    }
}

impl SchemaImporter {
    /// Takes note of MySQL's `SET FOREIGN_KEY_CHECKS = value`. A dump ends by restoring the value
    /// from a variable, which is assumed to turn the checks back on.
    ///
    /// Only the session's value counts, because the global one is merely the default for later
    /// sessions. A keyword such as GLOBAL also covers the assignments that follow it, whereas a
    /// prefix such as `@@global.` covers only its own.
    pub(crate) fn track_foreign_key_checks(&mut self, mut statement: TokenReader<'_>) {
        if !statement.eat(&["set"]) {
            return;
        }
        let mut is_session_scope = true;
        for assignment in split_commas(statement.tokens) {
            let Some((value, target)) = assignment.split_last() else { continue };
            let mut target = TokenReader::new(target);
            if target.eat_any(&["global", "persist", "persist_only"]).is_some() {
                is_session_scope = false;
            } else if target.eat_any(&["session", "local"]).is_some() {
                is_session_scope = true;
            }
            let target: String = target.tokens.iter().map(|token| token.text.as_str()).collect();
            let Some((variable, _)) = target.split_once([':', '=']) else { continue };
            let prefix = variable.strip_suffix("foreign_key_checks");
            let has_session_prefix = matches!(prefix, Some("@@" | "@@session." | "@@local."));
            if has_session_prefix || (prefix == Some("") && is_session_scope) {
                self.ignores_foreign_keys = matches!(value.text.as_str(), "0" | "off" | "false");
            }
        }
    }

    /// Removes from the drafts the foreign keys that must wait for rows.
    pub(crate) fn take_late_keys(&mut self) -> Vec<LateKey> {
        let mut late_keys = Vec::new();
        for draft in self.drafts.iter_mut().filter(|draft| !draft.is_partition) {
            for key in core::mem::take(&mut draft.foreign_keys) {
                match awaited_statement(&self.deferred, draft, &key) {
                    Some(after) => {
                        late_keys.push(LateKey { table: draft.name.clone(), key, after });
                    }
                    None => draft.foreign_keys.push(key),
                }
            }
        }
        late_keys
    }
}

/// The number of the statement after which `key` must be added, or `None` if the key can be created
/// with its table.
///
/// The source ran a statement without the key if the key was declared later, or if checks were off.
/// If any such statement may have added rows to the table, the key goes after the last of them, and
/// never before its own declaration. The search stops at the first statement that needs the key.
fn awaited_statement(
    deferred: &[DeferredStatement],
    draft: &TableDraft,
    key: &ForeignKeyDraft,
) -> Option<usize> {
    let child = &draft.source_name.name;
    let mut unchecked = deferred
        .iter()
        .filter(|statement| draft.is_created_before(statement.number))
        .take_while(|statement| !needs_key(statement, child, key))
        .filter(|statement| {
            statement.number < key.statement_number || statement.ignores_foreign_keys
        });
    let may_fill_child = |statement: &DeferredStatement| {
        statement.effect != Effect::Neutral && statement.mentions(child)
    };
    let last = unchecked.clone().last()?;
    unchecked.any(may_fill_child).then_some(last.number.max(key.statement_number))
}
