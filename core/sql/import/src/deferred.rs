//! Decides which statements are deferred instead of being folded into drafts.
//!
//! Folding moves a statement to the front, because all tables are created first. That is harmless
//! in a dump, but a script may depend on its order:
//!
//! ```sql
//! INSERT INTO t VALUES (1);
//! ALTER TABLE t ADD COLUMN b int NOT NULL DEFAULT 0;
//! ```
//!
//! Folded into the draft, the new column would already exist when the INSERT runs. Such DDL is
//! therefore deferred too, and deferred statements keep their order. The crate's documentation
//! defines the terms.

use crate::lexer::Token;
use crate::reader::TokenReader;
use crate::{DeferredStatement, SchemaImporter, detect};
use alloc::string::String;
use shardlab_sql_syntax::parse;
use shardlab_sql_value::Dialect;

/// Whether the statement runs as written, once the tables exist.
pub(crate) fn is_passthrough(statement: &[Token]) -> bool {
    let word = |index: usize| statement.get(index).map_or("", |token| token.text.as_str());
    match word(0) {
        // Queries that mention `pg_catalog` are `pg_dump`'s own setup calls, of which only
        // `select pg_catalog.setval(…)` matters.
        "select" => {
            word(3) == "setval" || !statement.iter().any(|token| token.text == "pg_catalog")
        }
        // This engine's own settings, as opposed to those of a dump.
        "set" => ["scatter", "join_strategy", "semi_join", "eager_aggregate", "transaction"]
            .contains(&word(1)),
        // DROP … IF EXISTS is a dump's cleanup before CREATE, and must not run after it.
        "drop" => word(2) != "if",
        // COPY with inline CSV is the user's, whereas the table data of a dump is skipped.
        "copy" => statement.windows(2).any(|pair| TokenReader::new(pair).at(&["from", "csv"])),
        "truncate" => true,
        "prepare" => word(1) == "transaction",
        word => shardlab_sql_syntax::STATEMENT_KEYWORDS.contains(&word),
    }
}

/// Consumes `ALTER TABLE [ONLY] name` and returns the name, or `None` for any other statement.
fn read_altered_table(reader: &mut TokenReader<'_>) -> Option<String> {
    if !reader.eat(&["alter", "table"]) {
        return None;
    }
    reader.eat(&["only"]);
    Some(reader.qualified_name()?.name)
}

/// Whether an action of ALTER TABLE drops or renames something, or changes the type of a column.
fn is_migration(action: TokenReader<'_>) -> bool {
    // TYPE is the third to sixth word of `ALTER [COLUMN] name [SET DATA] TYPE`. In an action that
    // mentions DEFAULT or NULL, the word is more likely the name of a column.
    let changes_type = action.at(&["alter"])
        && action.tokens.iter().skip(2).take(4).any(|token| token.text == "type")
        && !action.tokens.iter().any(|token| token.text == "default" || token.text == "null");
    action.at(&["drop"]) || action.at(&["rename"]) || changes_type
}

impl SchemaImporter {
    pub(crate) fn defer(&mut self, statement: &[Token], line: u32) {
        self.deferred.push(DeferredStatement { view_name: None, line, tokens: statement.into() });
    }

    /// Whether the input so far has created the object that a DROP statement names.
    pub(crate) fn drop_target_exists(&self, mut reader: TokenReader<'_>) -> bool {
        // Skip DROP and the object type.
        reader.next();
        reader.next();
        let Some(target) = reader.qualified_name() else { return true };
        let creates_target = |tokens: &[Token]| {
            TokenReader::new(tokens).at(&["create"])
                && tokens.iter().any(|token| token.text == target.name)
        };
        let mut indexes = self.drafts.iter().flat_map(|draft| &draft.indexes);
        self.draft_index(&target).is_some()
            || indexes.any(|index| index.name == target.name)
            || self.deferred.iter().any(|deferred| creates_target(&deferred.tokens))
    }

    /// Whether DDL must run in input order, as a deferred statement, instead of being folded into a
    /// draft. This applies to:
    ///
    /// - CREATE TABLE AS, if this engine can parse it;
    /// - CREATE INDEX or a native ALTER TABLE (ADD COLUMN, DROP COLUMN, SHARD BY) that this engine
    ///   can parse, after any deferred statement other than a view, typically a query or DML;
    /// - an ALTER TABLE that drops, renames or changes a type, if this engine can parse it;
    /// - any ALTER TABLE of a table that already has a deferred one.
    pub(crate) fn must_keep_order(&self, statement: &[Token]) -> bool {
        let mut reader = TokenReader::new(statement);
        let mut action = reader;
        let follows_deferred_statement =
            || self.deferred.iter().any(|deferred| deferred.view_name.is_none());
        let is_order_dependent = if reader.eat(&["create", "table"]) {
            reader.eat(&["if", "not", "exists"]);
            reader.qualified_name().is_some() && reader.at(&["as"])
        } else if let Some(table) = read_altered_table(&mut action) {
            if self.has_deferred_alter(&table) {
                return true;
            }
            let is_drafted =
                || self.drafts.iter().any(|draft| draft.name == table && !draft.is_partition);
            let native_actions = [["add", "column"], ["drop", "column"], ["shard", "by"]];
            let is_native = || {
                native_actions.iter().any(|words| action.at(words))
                    && !detect::has_foreign_element(reader, /* is_declared */ &|_| false)
            };
            is_migration(action) && is_drafted() || follows_deferred_statement() && is_native()
        } else {
            (reader.at(&["create", "index"]) || reader.at(&["create", "unique", "index"]))
                && follows_deferred_statement()
        };
        // A deferred statement must parse once it is translated into this engine's SQL.
        is_order_dependent && parse(&self.translate(statement), Dialect::Postgres).is_ok()
    }

    fn has_deferred_alter(&self, table: &str) -> bool {
        self.deferred.iter().any(|deferred| {
            let altered = read_altered_table(&mut TokenReader::new(&deferred.tokens));
            altered.as_deref() == Some(table)
        })
    }
}
