//! Decides which statements are deferred instead of being folded into drafts.
//!
//! Folding moves a statement to the front, because all tables are created first. That is harmless
//! in a dump, but a script may depend on its order:
//!
//! ```sql
//! INSERT INTO t VALUES (1);
//! SELECT * FROM t;
//! ALTER TABLE t ADD COLUMN b int;
//! ```
//!
//! Folded into the draft, the new column would already exist when the SELECT runs. Such DDL is
//! therefore deferred too, and deferred statements keep their order.
//!
//! A dump also has DDL after its rows, because it adds the keys last. Those must be folded, since
//! the primary key is the default shard key. Each deferred statement therefore has an [`Effect`],
//! which says what may overtake it. The crate's documentation defines the terms.

use crate::draft::TableDraft;
use crate::lexer::{Token, TokenKind};
use crate::reader::{QualifiedName, TokenReader, split_commas};
use crate::{DeferredStatement, IGNORED_REASON, SchemaImporter, detect};
use alloc::vec::Vec;
use shardlab_sql_syntax::parse;
use shardlab_sql_syntax::scanner::scan;
use shardlab_sql_value::Dialect;

const REORDERED_REASON: &str =
    "ALTER TABLE is applied when the table is created, so earlier statements see its effect";

const STALE_TEMPLATE_REASON: &str = "LIKE may miss columns or changes of the table that it copies";

/// What a deferred statement does, in order of how much later DDL has to wait for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// The statement leaves tables and their rows alone, as CREATE VIEW and COMMIT do.
    Neutral,
    /// The statement adds rows or advances a sequence, as the data of a dump does. New tables and
    /// constraints may overtake it, because they do not change the values that it stores.
    /// Foreign keys could reject its rows, so `foreign_keys` moves them back behind it.
    Load,
    /// The statement may read or change any table, so no definition of a table may overtake it.
    Barrier,
}

/// The parts of `DROP kind [IF EXISTS] name, …`.
struct DropStatement {
    /// `None` for a kind of object that is never imported.
    kind: Option<&'static str>,
    if_exists: bool,
    targets: Vec<QualifiedName>,
}

impl DropStatement {
    fn read(statement: &[Token]) -> Option<Self> {
        let mut reader = TokenReader::new(statement);
        if !reader.eat(&["drop"]) {
            return None;
        }
        reader.eat(&["materialized"]);
        let kind = reader.eat_any(&["table", "view", "index", "type", "domain", "sequence"]);
        if kind.is_none() {
            reader.next();
        }
        reader.eat(&["concurrently"]);
        let if_exists = reader.eat(&["if", "exists"]);
        let items = split_commas(reader.tokens).into_iter();
        let targets = items.filter_map(|item| TokenReader::new(item).qualified_name()).collect();
        Some(Self { kind, if_exists, targets })
    }
}

impl DeferredStatement {
    pub(crate) fn mentions(&self, name: &str) -> bool {
        self.tokens.iter().any(|token| {
            matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent) && token.text == name
        })
    }
}

fn contains(tokens: &[Token], words: &[&str]) -> bool {
    tokens.windows(words.len()).any(|window| TokenReader::new(window).at(words))
}

fn creates_index(statement: &[Token]) -> bool {
    let reader = TokenReader::new(statement);
    reader.at(&["create", "index"]) || reader.at(&["create", "unique", "index"])
}

/// Whether the statement runs as written, once the tables exist.
pub(crate) fn is_passthrough(statement: &[Token]) -> bool {
    let word = |index: usize| statement.get(index).map_or("", |token| token.text.as_str());
    match word(0) {
        // Queries that mention `pg_catalog` are `pg_dump`'s own setup calls, of which only
        // `select pg_catalog.setval(…)` matters.
        "select" => {
            word(3) == "setval"
                || !statement.iter().any(|token| {
                    token.text == "pg_catalog" && token.kind != TokenKind::StringLiteral
                })
        }
        // This engine's own settings, as opposed to those of a dump.
        "set" => ["scatter", "join_strategy", "semi_join", "eager_aggregate", "transaction"]
            .contains(&word(1)),
        // COPY with inline CSV is the user's, whereas the table data of a dump is skipped.
        "copy" => contains(statement, &["from", "csv"]),
        "truncate" => true,
        "prepare" => word(1) == "transaction",
        word => shardlab_sql_syntax::STATEMENT_KEYWORDS.contains(&word),
    }
}

/// Consumes `ALTER TABLE [IF EXISTS] [ONLY] name`. Returns `None` for any other statement.
fn read_altered_table(reader: &mut TokenReader<'_>) -> Option<QualifiedName> {
    if !reader.eat(&["alter", "table"]) {
        return None;
    }
    reader.eat(&["if", "exists"]);
    reader.eat(&["only"]);
    reader.qualified_name()
}

/// Whether an action of ALTER TABLE drops or renames something, or changes the type of a column.
fn is_migration(mut action: TokenReader<'_>) -> bool {
    if !action.eat(&["alter"]) {
        return action.at(&["drop"]) || action.at(&["rename"]);
    }
    action.eat(&["column"]);
    action.name();
    action.at(&["type"]) || action.at(&["set", "data", "type"])
}

/// Whether an action of ALTER TABLE could change the result of an `earlier` statement if it were
/// folded into the draft of `table`.
fn conflicts(mut action: TokenReader<'_>, table: &str, earlier: &DeferredStatement) -> bool {
    const CONSTRAINTS: [&str; 8] =
        ["constraint", "primary", "unique", "foreign", "check", "key", "index", "fulltext"];
    // Other actions, such as OWNER TO and ATTACH PARTITION, affect no result.
    let Some(verb) = action.eat_any(&["add", "alter", "modify", "change", "shard"]) else {
        return false;
    };
    let adds_constraint = verb == "add" && action.eat_any(&CONSTRAINTS).is_some();
    match earlier.effect {
        Effect::Barrier => true,
        Effect::Load => {
            // NOT VALID exempts the existing rows. phpMyAdmin adds AUTO_INCREMENT with the keys.
            let keeps_rows = (adds_constraint && !contains(action.tokens, &["not", "valid"]))
                || (verb == "modify" && contains(action.tokens, &["auto_increment"]));
            !keeps_rows && earlier.mentions(table)
        }
        // The `*` of a view stands for the columns that exist when the view is created.
        Effect::Neutral => {
            let adds_column = verb == "add" && !adds_constraint;
            adds_column && earlier.mentions(table) && contains(&earlier.tokens, &["*"])
        }
    }
}

impl SchemaImporter {
    /// Keeps a statement to run as written, in input order.
    pub(crate) fn defer(&mut self, statement: &[Token], line: u32) {
        let mut action = TokenReader::new(statement);
        if let Some(table) = read_altered_table(&mut action)
            && action.at(&["rename", "to"])
        {
            self.release_name(&table);
        }
        self.deferred.push(DeferredStatement {
            view_name: None,
            line,
            number: self.statement_number,
            effect: self.effect_of(statement),
            ignores_foreign_keys: self.ignores_foreign_keys,
            tokens: statement.into(),
        });
    }

    fn effect_of(&self, statement: &[Token]) -> Effect {
        let has = |words: &[&str]| contains(statement, words);
        match statement.first().map_or("", |token| token.text.as_str()) {
            "begin" | "start" if self.has_rollback => Effect::Barrier,
            "begin" | "start" | "commit" | "end" | "set" | "analyze" => Effect::Neutral,
            "create" if creates_index(statement) => Effect::Neutral,
            "insert" if !has(&["select"]) && !has(&["on", "conflict"]) => Effect::Load,
            "select" if !has(&["from"]) => Effect::Load,
            "copy" => Effect::Load,
            _ => Effect::Barrier,
        }
    }

    /// Whether a statement with at least this effect has been deferred.
    pub(crate) fn follows(&self, effect: Effect) -> bool {
        self.deferred.iter().any(|deferred| deferred.effect >= effect)
    }

    /// Notes that `table` is dropped or renamed, so that its name may refer to a new table later.
    fn release_name(&mut self, table: &QualifiedName) {
        if let Some(draft) = self.find_draft_mut(table) {
            draft.has_lost_name = true;
        }
    }

    /// Defers a DROP, unless it is the cleanup with which a dump precedes a CREATE.
    pub(crate) fn defer_drop(&mut self, statement: &[Token], line: u32) {
        let Some(DropStatement { kind, if_exists, targets }) = DropStatement::read(statement)
        else {
            return;
        };
        if !kind.is_some_and(|kind| targets.iter().any(|target| self.may_exist(kind, target))) {
            let reason =
                if if_exists { IGNORED_REASON } else { "skipped: object does not exist yet" };
            return self.warn(line, "DROP", reason);
        }
        if kind == Some("table") {
            for target in &targets {
                self.release_name(target);
            }
        }
        self.defer(statement, line);
    }

    /// Whether the input so far may have created `target` as an object of this `kind`.
    pub(crate) fn may_exist(&self, kind: &str, target: &QualifiedName) -> bool {
        let is_target = |draft: &TableDraft| {
            // A dump of several schemas or databases can use the same name in each of them.
            let is_same_schema = match (&draft.source_name.schema, &target.schema) {
                (Some(created_in), Some(dropped_from)) => created_in == dropped_from,
                _ => draft.database == self.database,
            };
            is_same_schema && draft.source_name.name == target.name
        };
        let mut indexes = self.drafts.iter().flat_map(|draft| &draft.indexes);
        let is_folded = match kind {
            "table" => self.drafts.iter().any(is_target),
            "index" => indexes.any(|index| index.name == target.name),
            _ => scan(&self.prerequisites.sql)
                .any(|token| token.name().is_some_and(|name| *name == *target.name)),
        };
        let may_create_target = |deferred: &DeferredStatement| match &deferred.view_name {
            Some(view) => view.name == target.name,
            None if creates_index(&deferred.tokens) => kind == "index",
            None => deferred.effect == Effect::Barrier && deferred.mentions(&target.name),
        };
        is_folded || self.deferred.iter().any(may_create_target)
    }

    /// `mysqldump` first defines each view as a placeholder view or table, and drops that before
    /// the real definition. Removes both statements, unless another may have used the placeholder.
    /// Returns whether the name is now known to be free.
    pub(crate) fn remove_placeholder(&mut self, view: &QualifiedName) -> bool {
        let is_placeholder = |deferred: &DeferredStatement| {
            deferred.view_name.as_ref() == Some(view)
                || DropStatement::read(&deferred.tokens).is_some_and(|drop| {
                    drop.targets == core::slice::from_ref(view)
                        && !contains(&deferred.tokens, &["cascade"])
                })
        };
        let mut others = self.deferred.iter().filter(|deferred| !is_placeholder(deferred));
        if others.any(|deferred| deferred.effect == Effect::Barrier) {
            return false;
        }
        // A table that has not been dropped is no placeholder.
        if self.drafts.iter().any(|draft| draft.source_name == *view && !draft.has_lost_name) {
            return false;
        }
        self.drafts.retain(|draft| draft.source_name != *view);
        self.deferred.retain(|deferred| !is_placeholder(deferred));
        true
    }

    /// Whether DDL must run in input order, as a deferred statement, instead of being folded into a
    /// draft. This can apply to four kinds of statement:
    ///
    /// - CREATE TABLE AS, whose query reads the tables as they are at that point.
    /// - CREATE TABLE with LIKE, if the draft of the copied table is missing or out of date.
    /// - ALTER TABLE, as `must_defer_alter` decides.
    /// - CREATE INDEX that follows a deferred statement other than a view.
    ///
    /// A deferred statement runs as written, so deferring one that the engine cannot parse would
    /// lose it. Such DDL is folded instead, unless its table's draft is out of date. A folded LIKE
    /// or ALTER TABLE that should have kept its place causes a warning.
    pub(crate) fn must_keep_order(&mut self, statement: &[Token], line: u32) -> bool {
        let mut reader = TokenReader::new(statement);
        let is_order_dependent = if reader.eat(&["create", "table"]) {
            reader.eat(&["if", "not", "exists"]);
            let Some(table) = reader.qualified_name() else { return false };
            if self.copies_stale_draft(reader) {
                let is_native = self.is_native(statement);
                if !is_native {
                    self.warn(line, &table.name, STALE_TEMPLATE_REASON);
                }
                return is_native;
            }
            // The query of CREATE TABLE AS reads the other tables and their rows.
            reader.at(&["as"])
        } else if let Some(table) = read_altered_table(&mut reader) {
            return self.must_defer_alter(statement, &table, reader, line);
        } else {
            // Views do not count, because dumps list them before the indexes of their tables.
            creates_index(statement)
                && self.deferred.iter().any(|deferred| deferred.view_name.is_none())
        };
        is_order_dependent && self.parses(statement)
    }

    /// The test of `must_keep_order` for an ALTER TABLE. `rest` is the part after the name.
    fn must_defer_alter(
        &mut self,
        statement: &[Token],
        table: &QualifiedName,
        rest: TokenReader<'_>,
        line: u32,
    ) -> bool {
        let Some(draft) = self.draft_index(table).map(|index| &self.drafts[index]) else {
            // RENAME TO or CREATE TABLE AS may have made a table that has no draft.
            return self.follows(Effect::Barrier) && self.parses(statement);
        };
        if draft.is_partition {
            return false;
        }
        // Once one ALTER TABLE is deferred, the draft is out of date. Nothing more can be folded
        // into it, whether or not the statement parses.
        if self.is_stale(draft) {
            return true;
        }
        // An import does not drop or rename anything in a draft, and leaves that to the engine.
        let actions: Vec<_> = split_commas(rest.tokens).into_iter().map(TokenReader::new).collect();
        if actions.iter().copied().any(is_migration) && self.parses(statement) {
            return true;
        }
        // Folding moves the ALTER into the CREATE TABLE, so it overtakes the deferred statements
        // between the two. That is allowed only if it changes none of their results.
        let mut overtaken =
            self.deferred.iter().filter(|deferred| draft.is_created_before(deferred.number));
        let has_conflict = overtaken
            .any(|earlier| actions.iter().any(|action| conflicts(*action, &table.name, earlier)));
        if !has_conflict {
            return false;
        }
        let is_native = self.is_native(statement);
        if !is_native {
            self.warn(line, &table.name, REORDERED_REASON);
        }
        is_native
    }

    /// Whether a deferred ALTER TABLE changes the table, so that `draft` no longer describes it.
    fn is_stale(&self, draft: &TableDraft) -> bool {
        self.deferred.iter().any(|deferred| {
            draft.is_created_before(deferred.number)
                && read_altered_table(&mut TokenReader::new(&deferred.tokens))
                    .is_some_and(|altered| altered.name == draft.source_name.name)
        })
    }

    /// Whether the column list at `reader` has a LIKE of a table whose current columns only the
    /// engine knows, because a deferred statement has created or changed it.
    fn copies_stale_draft(&self, mut reader: TokenReader<'_>) -> bool {
        let elements = split_commas(reader.bracketed().unwrap_or_default());
        let mut templates = elements.into_iter().map(TokenReader::new).filter_map(|mut element| {
            if element.eat(&["like"]) { element.qualified_name() } else { None }
        });
        templates.any(|template| match self.draft_index(&template) {
            Some(index) => self.drafts[index].has_lost_name || self.is_stale(&self.drafts[index]),
            None => self.may_exist("table", &template),
        })
    }

    /// Whether DDL can run as written. Only folding can translate a foreign type or option.
    fn is_native(&self, statement: &[Token]) -> bool {
        let is_declared =
            |name: &str| self.user_types.iter().any(|declared| declared.path.name == name);
        self.parses(statement)
            && !detect::has_foreign_element(TokenReader::new(statement), &is_declared)
    }

    fn parses(&self, statement: &[Token]) -> bool {
        parse(&self.translate(statement), Dialect::Postgres).is_ok()
    }
}
