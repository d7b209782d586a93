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
    /// draft. DDL that this engine cannot parse is generally folded anyway, since that at least
    /// imports the parts that are understood.
    pub(crate) fn must_keep_order(&self, statement: &[Token]) -> bool {
        let mut reader = TokenReader::new(statement);
        let mut action = reader;
        let is_order_dependent = if reader.eat(&["create", "table"]) {
            // The query of CREATE TABLE AS reads the other tables and their rows.
            reader.eat(&["if", "not", "exists"]);
            reader.qualified_name().is_some() && reader.at(&["as"])
        } else if let Some(table) = read_altered_table(&mut action) {
            // Once one ALTER TABLE is deferred, the draft is out of date. Nothing more can be
            // folded into it, whether or not the statement parses.
            if self.has_deferred_alter(&table) {
                return true;
            }
            self.is_order_dependent_alter(statement, &table, action)
        } else {
            let creates_index =
                reader.at(&["create", "index"]) || reader.at(&["create", "unique", "index"]);
            creates_index && self.follows_deferred_work()
        };
        is_order_dependent && parse(&self.translate(statement), Dialect::Postgres).is_ok()
    }

    /// The test of `must_keep_order` for an ALTER TABLE. `action` is the part after the name.
    fn is_order_dependent_alter(
        &self,
        statement: &[Token],
        table: &str,
        action: TokenReader<'_>,
    ) -> bool {
        // An import does not drop or rename anything in a draft, and leaves that to the engine.
        let is_drafted = self.drafts.iter().any(|draft| draft.name == table && !draft.is_partition);
        if is_drafted && is_migration(action) {
            return true;
        }
        // The native actions change what an earlier query or INSERT would see. An action with a
        // foreign type or option is not native, because only folding can translate it.
        let native_actions = [["add", "column"], ["drop", "column"], ["shard", "by"]];
        let is_native = native_actions.iter().any(|words| action.at(words))
            && !detect::has_foreign_element(
                TokenReader::new(statement),
                /* is_declared */ &|_| false,
            );
        is_native && self.follows_deferred_work()
    }

    /// Whether a statement other than a view has been deferred, typically a query or DML. Views do
    /// not count, because dumps list them before the indexes of their tables.
    fn follows_deferred_work(&self) -> bool {
        self.deferred.iter().any(|deferred| deferred.view_name.is_none())
    }

    fn has_deferred_alter(&self, table: &str) -> bool {
        self.deferred.iter().any(|deferred| {
            let altered = read_altered_table(&mut TokenReader::new(&deferred.tokens));
            altered.as_deref() == Some(table)
        })
    }
}
