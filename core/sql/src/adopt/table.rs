//! CREATE TABLE and CREATE INDEX as PostgreSQL, MySQL and CockroachDB write them.

use super::Schema;
use super::draft::{Column, Draft, Foreign, Index, Key};
use super::lexer::{Kind, Token};
use super::reader::{Path, Reader, listed};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Keywords that end a DEFAULT expression.
const ENDS: [&str; 14] = [
    "not",
    "null",
    "primary",
    "unique",
    "check",
    "references",
    "generated",
    "constraint",
    "comment",
    "auto_increment",
    "collate",
    "on",
    "key",
    "family",
];

/// Whether a parse error at `word` indicates another database's CREATE TABLE syntax.
pub(super) fn is_known(word: &str) -> bool {
    let known = [
        "uuid",
        "json",
        "jsonb",
        "timestamptz",
        "time",
        "datetime",
        "enum",
        "inet",
        "key",
        "index",
        "family",
        "generated",
        "auto_increment",
        "comment",
        "collate",
        "exclude",
        "bytes",
        "bit",
        "longtext",
        "mediumtext",
        "tinytext",
        "citext",
        "with",
        "[",
    ];
    known.contains(&word)
}

/// Distinguishes an inline index or family from a column named `key`, `index` or `family`.
fn begins_index(reader: Reader<'_>) -> bool {
    let mut rest = reader;
    rest.next();
    if rest.peek().is_some_and(|it| it.kind != Kind::Sign) {
        rest.next();
    }
    let is_number = |it: &Token| it.kind == Kind::Number;
    rest.group().is_some_and(|inner| !inner.first().is_some_and(is_number))
}

impl Schema {
    /// Resolves a name clash with a schema prefix. The table in `public` keeps its name.
    fn fresh(&mut self, path: &Path) -> String {
        let long = |path: &Path| match &path.schema {
            Some(schema) if schema != "public" => Some(format!("{schema}_{}", path.name)),
            _ => None,
        };
        let taken = self.drafts.iter_mut().find(|it| it.name == path.name && it.path != *path);
        match (taken, long(path)) {
            (Some(_), Some(own)) => return own,
            (Some(taken), None) => {
                if let Some(other) = long(&taken.path) {
                    taken.name = other;
                }
            }
            (None, _) => {}
        }
        path.name.clone()
    }

    pub(super) fn create_table(&mut self, mut reader: Reader<'_>, line: u32) {
        reader.takes(&["if", "not", "exists"]);
        let Some(path) = reader.path() else {
            self.leave(line, "CREATE TABLE", "it has no name");
            return;
        };
        let mut draft = Draft { name: self.fresh(&path), path, line, ..Draft::default() };
        if reader.takes(&["partition", "of"]) {
            draft.is_piece = true;
            self.drafts.push(draft);
            let Some(whole) = reader.path() else { return };
            reader.group();
            self.piece(&whole, reader, line);
            return;
        }
        let Some(parts) = reader.group() else {
            self.leave(line, &draft.name, "its columns do not stand in parentheses");
            return;
        };
        for part in listed(parts) {
            self.part(&mut draft, Reader::new(part));
        }
        self.tail(&mut draft, reader);
        self.drafts.push(draft);
    }

    /// Reads a column, constraint or inline index.
    pub(super) fn part(&mut self, draft: &mut Draft, mut reader: Reader<'_>) {
        let line = reader.peek().map_or(draft.line, |it| it.line);
        let mut name = None;
        if reader.takes(&["constraint"])
            && !["primary", "unique", "check", "foreign"].iter().any(|it| reader.is(&[it]))
        {
            name = reader.name();
        }
        let what = format!("{}.{}", draft.name, name.as_deref().unwrap_or("key"));
        if reader.takes(&["primary", "key"]) {
            reader.seeks(&["("]);
            self.key(draft, &mut reader, true, &what, line);
        } else if reader.takes(&["check"]) {
            draft.checks.extend(reader.group().map(|it| (it.into(), line)));
        } else if reader.takes(&["foreign", "key"]) {
            if !reader.is(&["("]) {
                reader.name();
            }
            let columns = reader.names().unwrap_or_default();
            if reader.takes(&["references"]) {
                self.references(draft, &mut reader, columns, line);
            }
        } else if reader.is(&["exclude", "using"]) || reader.is(&["exclude", "("]) {
            self.leave(line, &what, "there is no EXCLUDE");
        } else if reader.takes(&["like"]) {
            let other = reader.path().and_then(|it| self.draft(&it).cloned());
            draft.columns.extend(other.into_iter().flat_map(|it| it.columns));
        } else if let Some(word) = ["fulltext", "spatial", "inverted", "vector"]
            .into_iter()
            .find(|it| reader.is(&[it, "key"]) || reader.is(&[it, "index"]))
        {
            self.leave(line, &what, &format!("there is no {} index", word.to_uppercase()));
        } else if reader.is(&["family"]) && begins_index(reader) {
            // CockroachDB column families are ignored.
        } else if reader.is(&["unique"]) || reader.is(&["key"]) || reader.is(&["index"]) {
            let unique = reader.is(&["unique"]);
            if !unique && !begins_index(reader) {
                self.column(draft, reader);
                return;
            }
            reader.next();
            reader.takes_any(&["key", "index"]);
            if !reader.is(&["("]) && !reader.is(&["nulls"]) {
                name = reader.name();
            }
            reader.takes(&["nulls", "not", "distinct"]);
            if unique {
                self.key(draft, &mut reader, false, &what, line);
            } else {
                self.index(draft, reader, name.as_deref(), false, line);
            }
        } else {
            self.column(draft, reader);
        }
    }

    fn key(
        &mut self,
        draft: &mut Draft,
        reader: &mut Reader<'_>,
        primary: bool,
        what: &str,
        line: u32,
    ) {
        match reader.names() {
            Some(columns) => {
                // CockroachDB lists the primary key twice.
                if !primary || !draft.keys.iter().any(|it| it.primary) {
                    draft.keys.push(Key { columns, primary });
                }
            }
            None => self.leave(line, what, "a key is made of columns, not of expressions"),
        }
    }

    fn references(
        &mut self,
        draft: &mut Draft,
        reader: &mut Reader<'_>,
        columns: Vec<String>,
        line: u32,
    ) {
        let Some(table) = reader.path() else { return };
        let targets = reader.names().unwrap_or_default();
        let mut rules = String::new();
        loop {
            if reader.is(&["on", "delete"]) || reader.is(&["on", "update"]) {
                reader.next();
                let when = reader.next().map_or("", |it| it.text.as_str());
                if reader.takes(&["cascade"]) {
                    rules += &format!(" on {when} cascade");
                } else if reader.takes(&["set", "null"]) {
                    rules += &format!(" on {when} set null");
                } else if reader.takes(&["set", "default"]) {
                    let why = "there is no SET DEFAULT: such a change is refused";
                    self.leave(line, &format!("{}.{}", draft.name, columns.join("_")), why);
                } else if !reader.takes(&["no", "action"]) {
                    reader.takes(&["restrict"]);
                }
            } else if reader.takes(&["match"]) {
                reader.next();
            } else if reader.takes(&["not", "deferrable"]) || reader.takes(&["not", "valid"]) {
            } else if reader.takes(&["deferrable"]) || reader.takes(&["initially", "deferred"]) {
                let why = "a foreign key is looked at with each statement, not at the end";
                self.leave(line, &format!("{}.{}", draft.name, columns.join("_")), why);
                reader.takes(&["initially", "deferred"]);
            } else {
                break;
            }
        }
        draft.foreign.push(Foreign { columns, table, targets, rules, line });
    }

    pub(super) fn column(&mut self, draft: &mut Draft, mut reader: Reader<'_>) {
        let line = reader.peek().map_or(draft.line, |it| it.line);
        let Some(name) = reader.name() else {
            let said = reader.peek().map_or("", |it| it.text.as_str());
            self.leave(line, &draft.name, &format!("no column begins with {said}"));
            return;
        };
        let what = format!("{}.{name}", draft.name);
        let mut column = Column { name: name.clone(), line, ..Column::default() };
        column.kind = self.kind(&mut reader).unwrap_or_default();
        if column.kind.word.is_empty() {
            column.kind.word = "text".into();
        }
        column.counts = column.kind.counts;
        if let Some(lost) = column.kind.lost.clone() {
            self.leave(line, &what, &lost);
        }
        while let Some(token) = reader.peek() {
            let own = || vec![name.clone()];
            if reader.takes(&["constraint"]) {
                reader.name();
            } else if reader.takes(&["not", "null"]) {
                column.required = true;
            } else if reader.takes(&["default"]) {
                column.default = Some(reader.until(&ENDS).into());
            } else if reader.takes(&["primary", "key"]) {
                draft.keys.push(Key { columns: own(), primary: true });
            } else if reader.takes(&["unique"]) {
                reader.takes(&["key"]);
                draft.keys.push(Key { columns: own(), primary: false });
            } else if reader.takes(&["check"]) {
                draft.checks.extend(reader.group().map(|it| (it.into(), line)));
            } else if reader.takes(&["references"]) {
                self.references(draft, &mut reader, own(), line);
            } else if reader.takes(&["auto_increment"]) || self.identity(&mut reader) {
                column.counts = true;
            } else if reader.is(&["generated", "always", "as"]) || reader.is(&["as", "("]) {
                reader.seeks(&["("]);
                reader.group();
                reader.takes_any(&["stored", "virtual"]);
                self.leave(line, &what, "no column is worked out from others: it is a plain one");
            } else if reader.takes(&["on", "update"]) {
                reader.until(&ENDS);
                self.leave(line, &what, "there is no ON UPDATE for a column");
            } else if reader.takes(&["comment"]) || reader.takes(&["collate"]) {
                reader.path();
                reader.peek().filter(|it| it.kind == Kind::Text).and_then(|_| reader.next());
            } else if reader.takes(&["null"]) || reader.takes(&["not", "visible"]) {
            } else {
                self.leave(line, &what, &format!("{} is not known", token.text.to_uppercase()));
                reader.next();
                reader.until(&ENDS);
            }
        }
        draft.columns.push(column);
    }

    /// GENERATED … AS IDENTITY.
    pub(super) fn identity(&self, reader: &mut Reader<'_>) -> bool {
        let is = reader.takes(&["generated", "always", "as", "identity"])
            || reader.takes(&["generated", "by", "default", "as", "identity"]);
        if is {
            reader.group();
        }
        is
    }

    pub(super) fn create_index(&mut self, mut reader: Reader<'_>, unique: bool, line: u32) {
        reader.takes(&["concurrently"]);
        reader.takes(&["if", "not", "exists"]);
        let name = if reader.is(&["on"]) { None } else { reader.path().map(|it| it.name) };
        reader.takes(&["on"]);
        reader.takes(&["only"]);
        let table = reader.path();
        let Some(at) = table.as_ref().and_then(|it| self.place(it)) else {
            self.leave(line, &name.unwrap_or_default(), "its table is not there");
            return;
        };
        let mut draft = core::mem::take(&mut self.drafts[at]);
        if !draft.is_piece {
            self.index(&mut draft, reader, name.as_deref(), unique, line);
        }
        self.drafts[at] = draft;
    }

    /// Reads an index definition after its name.
    fn index(
        &mut self,
        draft: &mut Draft,
        mut reader: Reader<'_>,
        name: Option<&str>,
        unique: bool,
        line: u32,
    ) {
        let mut what = name.map_or_else(|| format!("an index of {}", draft.name), String::from);
        if reader.takes(&["using"]) {
            let method = reader.name().unwrap_or_default();
            if !["btree", "hash"].contains(&method.as_str()) {
                let why = format!("there is no {} index", method.to_uppercase());
                self.leave(line, &what, &why);
                return;
            }
        }
        let Some(columns) = reader.names() else {
            self.leave(line, &what, "an index is on columns, not on expressions");
            return;
        };
        // INCLUDE is kept only for global indexes; local ones have the whole row at hand.
        let included = reader.takes(&["include"]).then(|| reader.names()).flatten();
        let scope = reader.ends(&["global", "async"]).then_some(" global async");
        let scope = scope.or_else(|| reader.ends(&["global"]).then_some(" global"));
        let (included, scope) =
            (scope.and(included).unwrap_or_default(), scope.unwrap_or_default());
        reader.ends(&["local"]);
        let mut filter = Vec::new();
        if reader.seeks(&["where"]) && reader.takes(&["where"]) {
            while let Some(token) = reader.next() {
                filter.push(token.clone());
            }
        }
        if what.starts_with("an index") {
            what = format!("{}_{}_idx", draft.name, columns.join("_"));
        }
        draft.indexes.push(Index { scope, included, name: what, unique, columns, filter, line });
    }
}
