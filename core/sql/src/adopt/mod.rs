//! Takes over the schema of a database that somebody runs: from what `pg_dump` and `mysqldump` write, with Citus's calls,
//! partitions, CockroachDB's localities and a Vitess VSchema, to CREATE TABLE with SHARD BY.
//!
//! ```text
//! dump ─lexer─▶ pieces ─▶ Schema { Draft, Draft, … } ─write─▶ SQL of ours, and what was left out, with its line and the reason
//! ```
//!
//! A dump says of one table in many places what it is, so all is read before anything is written. What we can do is asked of
//! the engine itself: `write` tries each table on a small cluster. Nothing is an error: what cannot be read is left out.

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

/// What a schema has become.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Adopted {
    /// Statements of ours.
    pub text: String,
    /// How many tables they create.
    pub tables: usize,
    /// Into how many pieces the most divided table is cut: with so many shards each has one of its own.
    pub pieces: usize,
    /// What is left out, or is not quite the same.
    pub left: Vec<Left>,
}

/// Something that is left out, or is not quite the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Left {
    /// On which line it stands, from one.
    pub line: u32,
    /// What it is.
    pub what: String,
    /// Why.
    pub why: String,
    /// How many more there are for the same reason.
    pub more: u32,
}

impl Left {
    /// In one line.
    #[must_use]
    pub fn shown(&self) -> String {
        let Self { line, what, why, more } = self;
        match more {
            0 => format!("line {line}: {what}: {why}"),
            _ => format!("line {line}: {what}: {why} ({more} more)"),
        }
    }
}

/// What is known of a schema so far.
#[derive(Clone, Debug, Default)]
struct Schema {
    drafts: Vec<Draft>,
    /// Types that it defines.
    kinds: BTreeMap<String, Held>,
    /// Views by name, and whatever else may be done as it stands, each with its line.
    rest: Vec<(Path, u32, Vec<Token>)>,
    /// CockroachDB's regions, the primary one first.
    regions: Vec<String>,
    left: Vec<Left>,
}

/// What says nothing of tables.
const IDLE: &str = "owners, rights, comments and settings have no meaning here";

/// With these words begins what dumps have besides tables.
const NOISE: [&str; 12] = [
    "set", "select", "comment", "grant", "revoke", "lock", "unlock", "use", "drop", "security",
    "analyze", "\\",
];

/// Whether a statement reads or changes rows, so that it is done once the tables are there.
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

/// Whether a text is a schema of another database, which is to be taken over before it is run.
#[must_use]
pub fn is_foreign(text: &str) -> bool {
    // Few texts have one of these, and only those are looked at closely.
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
    // Dumps define and alter tables in more ways than we do. A slip in any other statement is a mistake.
    let before = lexer::tokens(text.get(..span.to as usize).unwrap_or_default());
    statements(&before, |statement| {
        let reader = Reader::new(statement);
        is_foreign = alters && (reader.is(&["alter"]) || reader.is(&["create"]));
    });
    // A table may have nothing but a type or a key that we write otherwise.
    let said = text.get(span.from as usize..span.to as usize);
    is_foreign || said.is_some_and(|word| table::is_known(&word.to_lowercase()))
}

/// Takes over a schema.
#[must_use]
pub fn adopt(text: &str) -> Adopted {
    let tokens = lexer::tokens(text);
    let mut schema = Schema::default();
    statements(&tokens, |statement| schema.read(statement));
    schema.write()
}

/// The table of an ALTER TABLE, and what is done to it.
fn altered(statement: &[Token]) -> Option<(String, Reader<'_>)> {
    let mut reader = Reader::new(statement);
    reader.takes(&["alter", "table"]).then_some(())?;
    reader.takes(&["only"]);
    Some((reader.path()?.name, reader))
}

/// Hands on each statement; a VSchema has no semicolon.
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
    /// Remembers that something is left out.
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
            // Run after all tables were created, it would drop a new one.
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

    /// Whether what a DROP names has been defined so far.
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

    /// Whether a definition keeps its place among the queries and changes, instead of becoming a part of CREATE TABLE.
    /// CREATE TABLE AS does. So do a new index and an ALTER TABLE of ours that follow a query or a change, and from then
    /// on every ALTER TABLE of that table.
    fn is_in_turn(&self, statement: &[Token]) -> bool {
        let mut reader = Reader::new(statement);
        // Of what is done as it stands, views have a name; queries and changes have none.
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
        // Words such as OR REPLACE, UNIQUE and ALGORITHM=UNDEFINED stand before what is created.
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
                // What numbers rows is known from the columns.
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
        // WITH NO DATA and WITH CHECK OPTION stand at the end.
        while rest.seeks(&["with"]) && !rest.is(&["with", "no"]) && !rest.is(&["with", "check"]) {
            rest.next();
        }
        tokens.extend_from_slice(&reader.tokens[..reader.tokens.len() - rest.tokens.len()]);
        // MySQL writes views twice, first without what they show, or as tables.
        self.drafts.retain(|it| it.path != path);
        self.rest.retain(|it| it.0 != path);
        self.rest.push((path, line, tokens));
    }

    /// The table that a name means.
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
