//! Makes the SQL text in an untrusted schema safe to export.
//!
//! A schema holds *fragments* of SQL, such as defaults, CHECK conditions and types, which a
//! superuser will run. This module passes each through `fragment`, which parses it and prints it
//! again. For example, the default `now()` passes, and `pg_read_file('/etc/passwd')` does not.
//!
//! A fragment that is rejected is left out, and listed in `Schema::omitted` or `omitted_views`. The
//! report and the runbook show these lists among the repairs. A column without its default is still
//! useful, so one exotic expression does not cost the user the whole export. If a type is left out,
//! so are the domains over it and the fragments that cast to it, which the target would refuse.
//!
//! Invariant: `Plan::new`, from which all definitions are rendered, starts with `checked_for`.
//! The patterns below name every field, so a new field does not compile until it is classified.

use crate::fragment::{self, Rejection};
use crate::mysql;
use crate::quote::MAX_NAME_BYTES;
use crate::types::{base_name, defined_by, renamed_to, widest};
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::{format, vec::Vec};
use shardlab_advisor_model::{
    Column, Exclusion, ExclusionElement, Index, RefusedConstraint, Relation, Schema, Table, Target,
};
use shardlab_sql::parse::type_ddl::{TypeAction, TypeChange};

/// Stands in place of the table in the omission of a view.
const VIEWS: &str = "Views";
/// Stands in place of the table in the omission of a type or a sequence.
const TYPES: &str = "Types and sequences";
const LEAVE_OUT: &str =
    "Leave it out. Review it in the source, and add it by hand if it is needed.";

/// The schema with every fragment parsed and printed again, or else omitted.
#[must_use]
pub fn checked_schema(schema: &Schema) -> Schema {
    checked_for(schema, Target::Postgres)
}

/// Like `checked_schema`, but also omits the domains if `target` lacks them.
pub(crate) fn checked_for(schema: &Schema, target: Target) -> Schema {
    let mut checked = schema.clone();
    let Schema { prerequisites, tables, views, omitted, omitted_views, unexported: _ } =
        &mut checked;
    let mut checker = Checker { table: TYPES.into(), omitted, omitted_types: BTreeSet::new() };
    checker.check_prerequisites(prerequisites);
    if target == Target::CockroachDb {
        checker.omit_domains(prerequisites);
    }
    for table in tables {
        checker.check_table(table);
    }
    let mut checker = Checker { table: VIEWS.into(), omitted: omitted_views, ..checker };
    views.retain_mut(|sql| {
        let name = defined_by(sql, "create view").unwrap_or_default();
        checker.reprint(sql, fragment::view, &format!("View {name:.MAX_NAME_BYTES$}"))
    });
    checked
}

/// Checks the fragments of one schema and records those that it leaves out.
struct Checker<'a> {
    /// The table under which omissions are listed.
    table: String,
    omitted: &'a mut Vec<RefusedConstraint>,
    /// The types that were left out or renamed. Their columns get a built-in type instead.
    omitted_types: BTreeSet<String>,
}

impl Checker<'_> {
    fn omit(&mut self, subject: &str, rejection: &Rejection, repair: &str) {
        self.omitted.push(RefusedConstraint {
            table: self.table.clone(),
            constraint: subject.into(),
            reason: rejection.to_string(),
            repair: repair.into(),
        });
    }

    /// Rejects a fragment that needs a type whose definition was left out.
    fn check_used_types(&self, sql: &str) -> Result<(), Rejection> {
        let used_types = fragment::used_types(sql)?;
        if used_types.iter().any(|name| self.omitted_types.contains(&base_name(name))) {
            return Err(Rejection::OmittedType);
        }
        Ok(())
    }

    /// Replaces `sql` with its printed form. Returns false if the caller must remove it instead.
    fn reprint(
        &mut self,
        sql: &mut String,
        print: impl FnOnce(&str) -> Result<String, Rejection>,
        subject: &str,
    ) -> bool {
        match self.check_used_types(sql).and_then(|()| print(sql)) {
            Ok(printed) => {
                *sql = printed;
                true
            }
            Err(rejection) => {
                self.omit(subject, &rejection, LEAVE_OUT);
                false
            }
        }
    }

    fn check_prerequisites(&mut self, statements: &mut Vec<String>) {
        let mut created = Vec::new();
        statements.retain_mut(|sql| {
            let name = defined_by(sql, "create type").or_else(|| defined_by(sql, "create domain"));
            let subject = match &name {
                Some(name) => format!("Type {name:.MAX_NAME_BYTES$}"),
                None => "A sequence, or a change to a type".into(),
            };
            let is_kept =
                self.reprint(sql, |sql| fragment::prerequisite(sql, &mut created), &subject);
            if is_kept {
                self.follow_rename(sql);
            } else if let Some(name) = name.or_else(|| renamed_to(sql)) {
                self.omitted_types.insert(name);
            }
            is_kept
        });
    }

    /// Counts the old name of a renamed type as omitted until another type takes it. The export
    /// creates all types first, so a column that was declared before the rename would not find it.
    fn follow_rename(&mut self, sql: &str) {
        let new_name = match fragment::type_action(sql) {
            Some(TypeAction::Alter(old_name, TypeChange::Rename(new_name))) => {
                self.omitted_types.insert(base_name(&old_name.text));
                new_name
            }
            Some(TypeAction::CreateEnum(name, _) | TypeAction::CreateDomain(name, ..)) => name,
            _ => return,
        };
        self.omitted_types.remove(&base_name(&new_name.text));
    }

    /// Removes the statements that create or alter a domain.
    fn omit_domains(&mut self, statements: &mut Vec<String>) {
        let mut domains: BTreeSet<String> = BTreeSet::new();
        statements.retain(|sql| {
            // ALTER TYPE can rename a domain too.
            let altered = defined_by(sql, "alter domain").or_else(|| defined_by(sql, "alter type"));
            if let Some(name) = altered
                && domains.contains(&name)
            {
                if let Some(new_name) = renamed_to(sql) {
                    domains.remove(&name);
                    domains.insert(new_name);
                }
                return false;
            }
            let Some(name) = defined_by(sql, "create domain") else { return true };
            let repair = "Use a built-in type. Restate the domain's default and conditions on its \
                          columns.";
            self.omit(&format!("Type {name:.MAX_NAME_BYTES$}"), &Rejection::Domain, repair);
            domains.insert(name);
            false
        });
        self.omitted_types.extend(domains);
    }

    fn check_table(&mut self, table: &mut Table) {
        let Table {
            name,
            columns,
            indexes,
            foreign_keys,
            checks,
            exclusions,
            rows: _,
            bytes: _,
            sample: _,
        } = table;
        self.table.clone_from(name);
        for column in columns {
            self.check_column(column);
        }
        indexes.retain_mut(|index| self.check_index(index));
        exclusions.retain_mut(|exclusion| self.check_exclusion(exclusion));
        for relation in foreign_keys {
            self.check_foreign_key(relation);
        }
        let mut number = 0;
        checks.retain_mut(|condition| {
            number += 1;
            self.reprint(condition, fragment::expression, &format!("CHECK constraint {number}"))
        });
    }

    fn check_column(&mut self, column: &mut Column) {
        let Column {
            name,
            sql_type,
            kind,
            enum_labels,
            default,
            generated,
            mysql_type,
            not_null: _,
            is_serial: _,
            // The plan uses this name only if a checked prerequisite has it.
            sequence: _,
            stats: _,
        } = column;
        // A column needs the same definition as a cast to its type does.
        let printed_type = self
            .check_used_types(&format!("null::{sql_type}"))
            .and_then(|()| fragment::data_type(sql_type));
        *sql_type = printed_type.unwrap_or_else(|rejection| {
            let substitute = widest(*kind);
            self.omit(&format!("Type of {name}"), &rejection, &format!("Use {substitute}."));
            substitute.into()
        });
        for (role, expression) in [("Default", default), ("Generated value", generated)] {
            let subject = format!("{role} of {name}");
            if let Some(sql) = expression
                && !self.reprint(sql, fragment::expression, &subject)
            {
                *expression = None;
            }
        }
        // The translated type stands in for one that cannot be printed safely.
        mysql_type.take_if(|declared| !mysql::is_printable(declared));
        // Labels are quoted as literals, and no literal of PostgreSQL can hold a NUL.
        if enum_labels.iter().any(|label| label.contains('\0')) {
            enum_labels.retain(|label| !label.contains('\0'));
            self.omit(&format!("A label of {name}"), &Rejection::Character, LEAVE_OUT);
        }
    }

    /// Returns whether the index can stay. Without its predicate, a unique index would refuse valid
    /// rows, so it is omitted as a whole.
    fn check_index(&mut self, index: &mut Index) -> bool {
        let Index {
            name,
            expression,
            predicate,
            columns: _,
            is_unique: _,
            is_primary: _,
            timing: _,
        } = index;
        let subject = format!("Index {name}");
        if let Some(keys) = expression
            && !self.reprint(keys, fragment::index_keys, &subject)
        {
            return false;
        }
        match predicate {
            Some(condition) => self.reprint(condition, fragment::expression, &subject),
            None => true,
        }
    }

    /// Returns whether the constraint can stay.
    fn check_exclusion(&mut self, exclusion: &mut Exclusion) -> bool {
        let Exclusion { name, method, elements, predicate, timing: _ } = exclusion;
        let subject = format!("Exclusion constraint {name}");
        !elements.is_empty()
            && self.reprint(method, fragment::exclusion_method, &subject)
            && elements.iter_mut().all(|ExclusionElement { key, operator }| {
                self.reprint(key, fragment::index_keys, &subject)
                    && self.reprint(operator, fragment::exclusion_operator, &subject)
            })
            && predicate
                .as_mut()
                .is_none_or(|sql| self.reprint(sql, fragment::expression, &subject))
    }

    fn check_foreign_key(&mut self, relation: &mut Relation) {
        let Relation {
            columns,
            actions,
            name: _,
            table: _,
            parent: _,
            parent_columns: _,
            evidence: _,
        } = relation;
        let subject = format!("Actions of FOREIGN KEY ({})", columns.join(", "));
        if !self.reprint(actions, fragment::foreign_key_actions, &subject) {
            actions.clear();
        }
    }
}
