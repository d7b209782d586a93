//! The second pass of an import, which generates SQL from the drafts. Each statement is tried on
//! the scratch cluster, so the engine accepts all output. The crate's documentation defines the
//! terms.
//!
//! A foreign key needs its referenced table to exist, but a dump may list tables in any order. They
//! are therefore sorted so that referenced tables come first. If `a` and `b` refer to each other,
//! there is no such order. One of them is then created without its foreign key, which an ALTER
//! TABLE adds at the end.

use crate::draft::TableDraft;
use crate::emit_table::Clause;
use crate::foreign_keys::LateKey;
use crate::script::Script;
use crate::{DeferredStatement, ImportedSchema, SchemaImporter, SequenceOwner};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_syntax::scanner::scan;
use shardlab_sql_value::SqlResult;

/// A warning about a deferred statement quotes at most this much of it.
const MAX_OBJECT_CHARS: usize = 60;

/// A foreign key of `table` that the engine has rejected so far.
struct PostponedKey {
    table: String,
    clause: Clause,
}

/// A part of the output.
enum Step {
    /// Creates the table of the draft at this index.
    Table(usize),
    Statement(DeferredStatement),
    SequenceOwner(SequenceOwner),
    ForeignKey(LateKey),
}

impl Step {
    fn starts_with(&self, keywords: &[&str]) -> bool {
        let Self::Statement(statement) = self else { return false };
        statement.tokens.first().is_some_and(|token| token.is_word(keywords))
    }

    fn is_view(&self) -> bool {
        matches!(self, Self::Statement(statement) if statement.view_name.is_some())
    }

    fn is_ddl(&self) -> bool {
        !matches!(self, Self::Statement(_)) || self.starts_with(&["create", "alter", "drop"])
    }
}

fn add_constraint(script: &mut Script, table: &str, constraint: &Clause) -> SqlResult<()> {
    script.push(&format!("alter table {} add {}", quote_identifier(table), constraint.sql))
}

/// One of the `blocked` tables that lies on a cycle of references. `parents` lists the tables that
/// each table refers to, and `blocked` is sorted.
///
/// Every blocked table refers to another blocked one. Following as many references as there are
/// such tables must therefore end within a cycle.
fn table_in_cycle(blocked: &[usize], parents: &[Vec<usize>]) -> usize {
    let mut table = blocked[0];
    for _ in blocked {
        let is_other_blocked =
            |parent: &usize| *parent != table && blocked.binary_search(parent).is_ok();
        table = parents[table].iter().copied().find(is_other_blocked).unwrap_or(table);
    }
    table
}

impl SchemaImporter {
    /// Emits the types and sequences, the tables in dependency order, the foreign keys that close
    /// cycles, and then the deferred statements.
    pub(crate) fn emit(mut self) -> ImportedSchema {
        let mut script = self.prerequisites.clone();
        let mut imported = ImportedSchema::default();
        let mut foreign_keys = Vec::new();
        let mut views = Vec::new();
        self.warn_of_approximate_casts();
        let mut steps = self.take_steps().into_iter().peekable();
        while let Some(step) = steps.next() {
            match step {
                Step::Table(position) => {
                    foreign_keys.extend(self.emit_draft(position, &mut script, &mut imported));
                    // After a run of tables, add the postponed keys. Keep those that still fail.
                    if !matches!(steps.peek(), Some(Step::Table(_))) {
                        foreign_keys.retain(|key| {
                            add_constraint(&mut script, &key.table, &key.clause).is_err()
                        });
                    }
                }
                Step::Statement(view) if view.view_name.is_some() => {
                    views.push(view);
                    if !steps.peek().is_some_and(Step::is_view) {
                        self.emit_views(core::mem::take(&mut views), &mut script);
                    }
                }
                Step::Statement(statement) => self.emit_deferred(&statement, &mut script),
                Step::ForeignKey(LateKey { table, key, .. }) => {
                    let clause = self.foreign_key_clause(&key);
                    if add_constraint(&mut script, &table, &clause).is_err() {
                        foreign_keys.push(PostponedKey { table, clause });
                    }
                }
                Step::SequenceOwner(SequenceOwner { sql, line, .. }) => {
                    if let Err(error) = script.push(&sql) {
                        self.warn(line, &sql, &error.message);
                    }
                }
            }
        }
        // A deferred statement may have created the referenced key, so try a last time.
        for PostponedKey { table, clause } in foreign_keys {
            self.try_clause(clause, &table, |form| add_constraint(&mut script, &table, form));
        }
        self.warnings.sort_by_key(|warning| warning.line);
        ImportedSchema { sql: script.sql, warnings: self.warnings, ..imported }
    }

    /// Warns about the deferred statements that cast to a type that the engine lacks. They may
    /// compute other values: `5::bit(3)` is `101`, but its translation `5::text` is not.
    fn warn_of_approximate_casts(&mut self) {
        let deferred = core::mem::take(&mut self.deferred);
        for statement in &deferred {
            let casts = self.cast_types(&statement.tokens);
            for warning in casts.into_iter().filter_map(|cast| cast.warning) {
                self.warn(statement.line, "cast", &format!("{warning} in an expression"));
            }
        }
        self.deferred = deferred;
    }

    /// The steps that move to the front, followed by the deferred ones in input order.
    fn take_steps(&mut self) -> Vec<Step> {
        let mut steps: Vec<Step> = self.creation_order().into_iter().map(Step::Table).collect();
        let late_keys = self.take_late_keys();
        steps.extend(self.deferred.drain(..).map(Step::Statement));
        steps.extend(late_keys.into_iter().map(Step::ForeignKey));
        steps.extend(self.sequence_owners.drain(..).map(Step::SequenceOwner));
        // The sort is stable, and puts `None` first.
        steps.sort_by_key(|step| match step {
            Step::Table(position) => self.drafts[*position].deferred_number,
            Step::Statement(statement) => Some(statement.number),
            Step::SequenceOwner(owner) => owner.deferred_number,
            Step::ForeignKey(key) => Some(key.after),
        });
        self.unwrap_ddl_blocks(steps)
    }

    /// The engine rejects DDL in a transaction block. A script has only one session, so a block
    /// that commits can do without its BEGIN and COMMIT. A block with a ROLLBACK cannot.
    fn unwrap_ddl_blocks(&mut self, steps: Vec<Step>) -> Vec<Step> {
        let mut kept: Vec<Step> = Vec::new();
        let mut block_start = None;
        for step in steps {
            if step.starts_with(&["begin", "start"]) {
                block_start.get_or_insert(kept.len());
            } else if step.starts_with(&["rollback", "abort", "prepare"]) {
                block_start = None;
            } else if step.starts_with(&["commit", "end"])
                && let Some(start) = block_start.take()
                && kept[start..].iter().any(Step::is_ddl)
            {
                if let Step::Statement(begin) = kept.remove(start) {
                    let reason = "a transaction with DDL is imported as separate statements";
                    self.warn(begin.line, "BEGIN", reason);
                }
                continue;
            }
            kept.push(step);
        }
        kept
    }

    /// Emits and counts the table at `position` in `drafts`. Returns its rejected foreign keys.
    fn emit_draft(
        &mut self,
        position: usize,
        script: &mut Script,
        imported: &mut ImportedSchema,
    ) -> Vec<PostponedKey> {
        let draft = self.drafts[position].clone();
        if draft.deferred_number.is_some() {
            // Defaults and bounds are tried on the types and sequences as they are by now.
            self.prerequisites.cluster = script.cluster.clone();
        }
        let Some(postponed) = self.emit_table(draft.clone(), script) else { return Vec::new() };
        imported.table_count += 1;
        imported.max_partitions = imported.max_partitions.max(draft.partitions.len());
        if draft.name != draft.source_name.name {
            let reason = format!("renamed to {}: another schema has the same table", draft.name);
            self.warn(draft.line, &draft.source_name.name, &reason);
        }
        postponed
            .into_iter()
            .map(|clause| PostponedKey { table: draft.name.clone(), clause })
            .collect()
    }

    /// Sorts tables topologically by foreign key, breaking each cycle at one of its tables.
    /// Returns indexes into `drafts`. Partitions of another table are omitted.
    fn creation_order(&self) -> Vec<usize> {
        let parents_of = |draft: &TableDraft| -> Vec<usize> {
            let keys = draft.foreign_keys.iter();
            keys.filter_map(|key| self.draft_index(&key.referenced_table)).collect()
        };
        let parents: Vec<Vec<usize>> = self.drafts.iter().map(parents_of).collect();
        let mut pending: Vec<usize> = (0..self.drafts.len())
            .filter(|position| !self.drafts[*position].is_partition)
            .collect();
        let mut order = Vec::with_capacity(pending.len());
        let mut is_created = vec![false; self.drafts.len()];
        // Each round takes the tables whose parents all exist.
        while !pending.is_empty() {
            let pending_count = pending.len();
            let mut blocked = Vec::new();
            for position in pending {
                // A table need not wait for itself, nor for a partition, which is never created.
                let is_awaited = |parent: &usize| {
                    *parent != position
                        && !self.drafts[*parent].is_partition
                        && !is_created[*parent]
                };
                let is_blocked = parents[position].iter().any(is_awaited);
                if is_blocked {
                    blocked.push(position);
                } else {
                    order.push(position);
                    is_created[position] = true;
                }
            }
            // A round without progress means that the remaining tables contain a cycle.
            if blocked.len() == pending_count {
                let in_cycle = table_in_cycle(&blocked, &parents);
                blocked.retain(|position| *position != in_cycle);
                order.push(in_cycle);
                is_created[in_cycle] = true;
            }
            pending = blocked;
        }
        order
    }

    /// Emits consecutive views. `mysqldump` lists them by name, so one may read a later one, whose
    /// placeholder has been removed. Rejected views are therefore retried while others succeed.
    fn emit_views(&mut self, mut views: Vec<DeferredStatement>, script: &mut Script) {
        loop {
            let pending_count = views.len();
            views.retain(|view| script.push(&self.translate(&view.tokens)).is_err());
            if views.len() == pending_count {
                break;
            }
        }
        // The remaining views fail once more, this time with a warning.
        for view in &views {
            self.emit_deferred(view, script);
        }
    }

    fn emit_deferred(&mut self, statement: &DeferredStatement, script: &mut Script) {
        let text = self.translate(&statement.tokens);
        // Validate queries with EXPLAIN instead of running them.
        let is_query = scan(&text).at(&["select"]) && !scan(&text).at(&["select", "setval"]);
        let probe = if is_query { format!("explain {text}") } else { text.clone() };
        if let Err(error) = script.push_if_valid(&text, &probe) {
            // A view is named by the text before its query.
            let head = text.split(" as ").next().unwrap_or_default();
            let object: String = head.chars().take(MAX_OBJECT_CHARS).collect();
            self.warn(statement.line, &object, &error.message);
        }
    }
}
