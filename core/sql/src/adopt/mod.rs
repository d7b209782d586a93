//! Translates foreign schemas into CREATE TABLE with SHARD BY. Reads `pg_dump` and `mysqldump`
//! output, partitions, Citus calls, CockroachDB localities and Vitess VSchemas.
//!
//! A dump describes a table across many statements, so all input is collected into `TableDraft`s
//! before `emit` generates SQL and validates it on a scratch cluster. Import never fails:
//! unsupported input is skipped with a warning.

mod alter;
mod draft;
mod expression;
mod kind;
mod lexer;
mod reader;
mod spread;
mod table;
#[cfg(test)]
mod tests;
mod vschema;
mod write;

use super::dialect::Dialect;
use super::parse::parse;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use draft::Draft;
use kind::Held;
use lexer::{Kind, Token};
use reader::{Path, Reader};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Adopted {
    pub text: String,
    /// Number of tables created.
    pub tables: usize,
    /// The largest partition count of any table: the shards needed to give each partition its own.
    pub pieces: usize,
    pub left: Vec<Left>,
}

/// Reports input that was skipped or approximated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Left {
    /// 1-based.
    pub line: u32,
    pub what: String,
    pub why: String,
    /// Number of further warnings with the same reason.
    pub more: u32,
}

impl Left {
    #[must_use]
    pub fn shown(&self) -> String {
        let Self { line, what, why, more } = self;
        match more {
            0 => format!("line {line}: {what}: {why}"),
            _ => format!("line {line}: {what}: {why} ({more} more)"),
        }
    }
}

#[derive(Clone, Debug, Default)]
struct Schema {
    drafts: Vec<Draft>,
    /// From CREATE TYPE and CREATE DOMAIN.
    kinds: BTreeMap<String, Held>,
    /// Statements to run after the tables exist: view name (empty for others), line, tokens.
    rest: Vec<(Path, u32, Vec<Token>)>,
    /// CockroachDB's regions, the primary one first.
    regions: Vec<String>,
    left: Vec<Left>,
}

const IDLE: &str = "owners, rights, comments and settings have no meaning here";

/// First keywords of dump statements that do not affect the schema.
const NOISE: [&str; 12] = [
    "set", "select", "comment", "grant", "revoke", "lock", "unlock", "use", "drop", "security",
    "analyze", "\\",
];

/// Whether the statement runs as written, once the tables exist.
fn is_ours(statement: &[Token]) -> bool {
    let word = |at: usize| statement.get(at).map_or("", |it| it.text.as_str());
    match word(0) {
        "select" => !statement.iter().any(|it| it.text == "pg_catalog"),
        "set" => ["scatter", "join_strategy", "semi_join", "eager_aggregate", "transaction"]
            .contains(&word(1)),
        // A dump drops what it is about to create.
        "drop" => word(2) != "if",
        "copy" => statement.iter().any(|it| it.text == "csv"),
        "truncate" => true,
        "prepare" => word(1) == "transaction",
        word => super::parse::BEGINNINGS.contains(&word),
    }
}

/// Guesses whether `text` is a foreign schema that must be imported before it can run.
#[must_use]
pub fn is_foreign(text: &str) -> bool {
    let tokens = lexer::tokens(text);
    let mut is_foreign = false;
    let (mut has_tables, mut alters) = (false, false);
    statements(&tokens, |statement| {
        let reader = Reader::new(statement);
        let creates = reader.is(&["create", "table"]);
        has_tables |= creates;
        alters |= reader.is(&["alter", "table"]);
        let is_call = reader.is(&["select"])
            && statement.iter().any(|it| {
                matches!(
                    it.text.as_str(),
                    "create_distributed_table" | "create_reference_table" | "pg_catalog"
                )
            });
        let begins = [
            &["comment", "on"][..],
            &["lock", "tables"],
            &["create", "type"],
            &["create", "schema"],
            &["create", "sequence"],
            &["create", "domain"],
            &["create", "extension"],
            &["{"],
        ];
        let is_cut = creates && {
            let mut tail = reader;
            tail.until(&["partition", "locality", "engine", "as"]);
            tail.peek().is_some_and(|it| it.text != "as")
        };
        is_foreign |= is_call || is_cut || begins.iter().any(|words| reader.is(words));
    });
    if is_foreign || !has_tables {
        return is_foreign;
    }
    let Some(span) = parse(text, Dialect::Postgres).err().and_then(|it| it.span) else {
        return false;
    };
    // A parse error in DDL suggests a dump. Anywhere else it is the user's syntax error.
    let before = lexer::tokens(text.get(..span.to as usize).unwrap_or_default());
    statements(&before, |statement| {
        let reader = Reader::new(statement);
        is_foreign = alters && (reader.is(&["alter"]) || reader.is(&["create"]));
    });
    // The only foreign feature may be a type or key syntax.
    let said = text.get(span.from as usize..span.to as usize);
    is_foreign || said.is_some_and(|word| table::is_known(&word.to_lowercase()))
}

#[must_use]
pub fn adopt(text: &str) -> Adopted {
    let tokens = lexer::tokens(text);
    let mut schema = Schema::default();
    statements(&tokens, |statement| schema.read(statement));
    schema.write()
}

/// Returns the table name and a reader positioned at the action.
fn altered(statement: &[Token]) -> Option<(String, Reader<'_>)> {
    let mut reader = Reader::new(statement);
    reader.takes(&["alter", "table"]).then_some(())?;
    reader.takes(&["only"]);
    Some((reader.path()?.name, reader))
}

/// Splits at semicolons. A JSON object (a VSchema) is a statement without one.
fn statements<'t>(tokens: &'t [Token], mut each: impl FnMut(&'t [Token])) {
    let mut reader = Reader::new(tokens);
    while reader.peek().is_some() {
        let from = reader.tokens;
        if reader.is(&["{"]) {
            reader.group();
            each(&from[..from.len() - reader.tokens.len()]);
            continue;
        }
        let length = from.iter().position(|it| it.kind == Kind::Sign && it.text == ";");
        let length = length.unwrap_or(from.len());
        if length > 0 {
            each(&from[..length]);
        }
        reader.tokens = from.get(length + 1..).unwrap_or_default();
    }
}

impl Schema {
    /// Records a warning, merging those with the same reason.
    fn leave(&mut self, line: u32, what: &str, why: &str) {
        if let Some(known) = self.left.iter_mut().find(|it| it.why == why) {
            known.more += 1;
            return;
        }
        self.left.push(Left { line, what: what.into(), why: why.into(), more: 0 });
    }

    fn read(&mut self, statement: &[Token]) {
        let mut reader = Reader::new(statement);
        let line = statement.first().map_or(1, |it| it.line);
        if reader.is(&["{"]) {
            self.vschema(statement);
        } else if self.is_in_turn(statement) {
            self.rest.push((Path::default(), line, statement.into()));
        } else if reader.takes(&["create"]) {
            self.create(reader, line);
        } else if reader.takes(&["alter"]) {
            self.alter(reader, line);
        } else if reader.is(&["select"]) && self.distribute(reader, line) {
        } else if reader.is(&["drop"]) && is_ours(statement) && !self.has_named(reader) {
            // Deferring this DROP would remove the newly created table.
            self.leave(line, "DROP", "nothing is there yet");
        } else if is_ours(statement) {
            self.rest.push((Path::default(), line, statement.into()));
        } else if reader.is(&["copy"]) {
            self.leave(line, "COPY", "rows are not taken over, only tables");
        } else {
            let word = reader.peek().map_or("", |it| it.text.as_str());
            let why = if NOISE.contains(&word) { IDLE } else { "this is not known here" };
            self.leave(line, &word.to_uppercase(), why);
        }
    }

    fn has_named(&self, mut reader: Reader<'_>) -> bool {
        reader.next();
        reader.next();
        let Some(path) = reader.path() else { return true };
        let creates = |tokens: &[Token]| {
            Reader::new(tokens).is(&["create"]) && tokens.iter().any(|it| it.text == path.name)
        };
        self.place(&path).is_some()
            || self.drafts.iter().flat_map(|it| &it.indexes).any(|it| it.name == path.name)
            || self.rest.iter().any(|it| creates(&it.2))
    }

    /// Whether DDL must keep its position instead of being folded into CREATE TABLE. True for
    /// CREATE TABLE AS, for CREATE INDEX and native ALTER TABLE after a query or DML, and for every
    /// later ALTER TABLE of that table.
    fn is_in_turn(&self, statement: &[Token]) -> bool {
        let mut reader = Reader::new(statement);
        // Among deferred statements, only views have a name.
        let has_begun = || self.rest.iter().any(|it| it.0.name.is_empty());
        let is_late = if reader.takes(&["create", "table"]) {
            reader.takes(&["if", "not", "exists"]);
            reader.path().is_some() && reader.is(&["as"])
        } else if let Some((table, action)) = altered(statement) {
            if self.rest.iter().any(|it| altered(&it.2).is_some_and(|it| it.0 == table)) {
                return true;
            }
            let ours = [["add", "column"], ["drop", "column"], ["shard", "by"]];
            ours.iter().any(|it| action.is(it)) && has_begun()
        } else {
            (reader.is(&["create", "index"]) || reader.is(&["create", "unique", "index"]))
                && has_begun()
        };
        is_late && parse(&self.expression(statement), Dialect::Postgres).is_ok()
    }

    fn create(&mut self, mut reader: Reader<'_>, line: u32) {
        let mut said = String::from("CREATE");
        // Modifiers such as OR REPLACE, UNIQUE and ALGORITHM=UNDEFINED precede the object type.
        let mut is_unique = false;
        while let Some(token) = reader.next() {
            let what = token.text.as_str();
            match what {
                "table" => {
                    self.create_table(reader, line);
                    return;
                }
                "index" => {
                    self.create_index(reader, is_unique, line);
                    return;
                }
                "view" => {
                    if said.contains("MATERIALIZED") {
                        let why = "a materialized view is a view here, always up to date";
                        let name = reader.clone().path().map_or_else(String::new, |it| it.name);
                        self.leave(line, &name, why);
                    }
                    self.create_view(reader, line);
                    return;
                }
                "type" | "domain" => {
                    self.create_kind(&mut reader, what == "domain", line);
                    return;
                }
                "database" => {
                    self.regions_of(reader);
                    return;
                }
                // Sequences are inferred from column defaults.
                "sequence" | "schema" => return,
                "function" | "procedure" | "trigger" | "extension" | "rule" | "policy"
                | "event" | "aggregate" | "statistics" | "publication" | "role" | "user"
                | "cast" | "operator" | "collation" => {
                    reader.takes(&["if", "not", "exists"]);
                    let name = reader.path().map_or_else(String::new, |it| it.name);
                    let why = format!("there is no CREATE {}", what.to_uppercase());
                    self.leave(line, &name, &why);
                    return;
                }
                _ => {
                    is_unique |= what == "unique";
                    said = format!("{said} {}", what.to_uppercase());
                }
            }
        }
        self.leave(line, &said, "this is not known here");
    }

    fn create_view(&mut self, reader: Reader<'_>, line: u32) {
        let word = |text: &str| Token { kind: Kind::Word, text: text.into(), line };
        let mut tokens = alloc::vec![word("create"), word("view")];
        let mut rest = reader;
        let Some(path) = rest.path() else { return };
        // Strip a trailing WITH NO DATA or WITH CHECK OPTION.
        while rest.seeks(&["with"]) && !rest.is(&["with", "no"]) && !rest.is(&["with", "check"]) {
            rest.next();
        }
        tokens.extend_from_slice(&reader.tokens[..reader.tokens.len() - rest.tokens.len()]);
        // `mysqldump` first defines each view as a placeholder view or table.
        self.drafts.retain(|it| it.path != path);
        self.rest.retain(|it| it.0 != path);
        self.rest.push((path, line, tokens));
    }

    fn draft(&mut self, path: &Path) -> Option<&mut Draft> {
        let at = self.place(path)?;
        self.drafts.get_mut(at)
    }

    fn place(&self, path: &Path) -> Option<usize> {
        let is_it = |it: &Draft| it.path.name == path.name;
        let exact = self
            .drafts
            .iter()
            .position(|it| is_it(it) && (path.schema.is_none() || it.path.schema == path.schema));
        exact.or_else(|| self.drafts.iter().position(is_it))
    }
}
