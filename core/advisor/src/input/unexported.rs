//! Notes the names of the objects that change a database's behavior, but that no export carries.
//!
//! The advisor does not read the bodies of triggers, policies and functions, but it must not let
//! them vanish silently. For example, a table that loses its row-level security shows every row to
//! every tenant. The report and the runbook therefore list these objects by name.

use super::scanner::Syntax;
use super::statement::table_name;
use crate::model::{UnexportedKind, UnexportedObject};
use alloc::collections::BTreeSet;
use alloc::format;

/// The number of tokens in which a definition must name its kind. MySQL can put long clauses, such
/// as DEFINER, before it.
pub(super) const DEFINITION_HEAD_TOKENS: usize = 16;

const KINDS: [(&str, UnexportedKind); 7] = [
    ("policy", UnexportedKind::Policy),
    ("trigger", UnexportedKind::Trigger),
    ("rule", UnexportedKind::Rule),
    ("function", UnexportedKind::Function),
    ("procedure", UnexportedKind::Function),
    ("aggregate", UnexportedKind::Function),
    ("extension", UnexportedKind::Extension),
];

/// Other kinds of object. A word of `KINDS` that follows one of these is only a name.
const OTHER_KINDS: [&str; 14] = [
    "table",
    "index",
    "view",
    "type",
    "domain",
    "sequence",
    "schema",
    "database",
    "role",
    "user",
    "cast",
    "operator",
    "publication",
    "statistics",
];

/// A statement that creates or removes such an object.
pub(super) struct Change {
    object: UnexportedObject,
    is_removal: bool,
}

impl Change {
    /// Reads a CREATE, ALTER or DROP. Returns `None` if it is about something else.
    pub(super) fn parse(sql: &str, syntax: Syntax) -> Option<Self> {
        if syntax.scan(sql).eat("alter") {
            return Self::parse_row_security(sql, syntax);
        }
        let mut tokens = syntax.scan(sql);
        let is_removal = tokens.eat("drop");
        let head = tokens.by_ref().take(DEFINITION_HEAD_TOKENS);
        let kind = head
            .take_while(|token| !token.is_any(&OTHER_KINDS))
            .find_map(|token| KINDS.iter().find(|(keyword, _)| token.is(keyword)))?
            .1;
        let mut name = table_name(&mut tokens)?.name;
        let is_on_table = matches!(kind, UnexportedKind::Policy | UnexportedKind::Trigger);
        // MySQL's DROP TRIGGER names no table, so its triggers are known by their names alone.
        if is_on_table
            && syntax != Syntax::MySql
            && tokens.any(|token| token.is("on"))
            && let Some(table) = table_name(&mut tokens)
        {
            name = format!("{name} on {}", table.name);
        }
        Some(Self { object: UnexportedObject { kind, name }, is_removal })
    }

    /// Reads `ALTER TABLE name … {ENABLE | DISABLE} ROW LEVEL SECURITY`.
    fn parse_row_security(sql: &str, syntax: Syntax) -> Option<Self> {
        let mut tokens = syntax.scan(sql);
        tokens.find(|token| token.is("table"))?;
        let name = table_name(&mut tokens)?.name;
        loop {
            let verb = tokens.find(|token| token.is_any(&["enable", "disable"]))?;
            if tokens.at(&["row", "level", "security"]) {
                let object = UnexportedObject { kind: UnexportedKind::RowSecurity, name };
                return Some(Self { object, is_removal: verb.is("disable") });
            }
        }
    }

    pub(super) fn apply(self, objects: &mut BTreeSet<UnexportedObject>) {
        if self.is_removal {
            objects.remove(&self.object);
        } else {
            objects.insert(self.object);
        }
    }
}
