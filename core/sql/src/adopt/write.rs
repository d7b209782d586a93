//! Generates SQL from table drafts. Each statement is validated on a scratch cluster, so the engine
//! accepts all output.

use super::draft::{Column, Draft, Foreign, Piece, Spread};
use super::expression::{bare, name, names};
use super::{Adopted, Schema};
use crate::value::Type;
use crate::{Cluster, Dialect, Settings, Value};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// A constraint that is dropped with a warning if the engine rejects it.
struct Extra {
    said: String,
    what: String,
    line: u32,
}

impl Schema {
    /// Emits the tables in dependency order, then the deferred statements.
    pub(super) fn write(mut self) -> Adopted {
        let mut cluster = Cluster::new(Settings::default());
        let mut adopted = Adopted::default();
        for at in self.order() {
            let Some(text) = self.table(at, &mut cluster) else { continue };
            adopted.tables += 1;
            adopted.pieces = adopted.pieces.max(self.drafts[at].pieces.len());
            adopted.text += &text;
        }
        for (_, line, tokens) in core::mem::take(&mut self.rest) {
            let (what, text) = self.other(&tokens);
            // Validate queries with EXPLAIN instead of running them.
            let tried =
                if text.starts_with("select") { format!("explain {text}") } else { text.clone() };
            match cluster.run(&tried) {
                Ok(_) => adopted.text += &format!("{text};\n"),
                Err(problem) => self.leave(line, &what, &problem.message),
            }
        }
        let mut left = core::mem::take(&mut self.left);
        left.sort_by_key(|it| it.line);
        adopted.left = left;
        adopted
    }

    /// Sorts tables topologically by foreign key. On a cycle, the first blocked table goes next.
    fn order(&self) -> Vec<usize> {
        let named = |draft: &Draft| -> Vec<usize> {
            draft.foreign.iter().filter_map(|it| self.place(&it.table)).collect()
        };
        let named: Vec<Vec<usize>> = self.drafts.iter().map(named).collect();
        let mut open: Vec<usize> =
            (0..self.drafts.len()).filter(|at| !self.drafts[*at].is_piece).collect();
        let mut order = Vec::with_capacity(open.len());
        while !open.is_empty() {
            let before = open.len();
            let mut later = Vec::new();
            for at in open {
                let waits = named[at]
                    .iter()
                    .any(|it| *it != at && !self.drafts[*it].is_piece && !order.contains(it));
                if waits { later.push(at) } else { order.push(at) }
            }
            if later.len() == before {
                order.push(later.remove(0));
            }
            open = later;
        }
        order
    }

    /// Emits CREATE TABLE and its indexes; `None` if the engine rejects every fallback.
    fn table(&mut self, at: usize, cluster: &mut Cluster) -> Option<String> {
        let mut draft = self.drafts[at].clone();
        let mut lines: Vec<String> = Vec::new();
        for column in &draft.columns {
            lines.push(self.column_of(&draft, column));
        }
        for key in draft.keys.iter().filter(|it| it.columns.len() > 1 || !it.primary) {
            let word = if key.primary { "primary key" } else { "unique" };
            lines.push(format!("{word} ({})", names(&key.columns)));
        }
        let mut extras = self.checks(&draft);
        for foreign in core::mem::take(&mut draft.foreign) {
            let other = self.place(&foreign.table).filter(|it| *it != at);
            let tables = &cluster.gateway().catalog().tables;
            if other.is_some_and(|it| !tables.contains_key(&self.drafts[it].name)) {
                let what = format!("a foreign key of {}", draft.name);
                self.leave(
                    foreign.line,
                    &what,
                    "tables that name each other cannot both come first",
                );
                continue;
            }
            extras.push(self.foreign_of(&draft, &foreign));
        }
        let spread = self.spread_of(&draft);
        let own = name(&draft.name);
        let text = |extras: &[Extra], spread: &str| {
            let all = lines.iter().chain(extras.iter().map(|it| &it.said));
            let all: Vec<&str> = all.map(String::as_str).collect();
            format!("create table {own} (\n  {}\n){spread};\n", all.join(",\n  "))
        };
        let mut said = text(&extras, &spread);
        let mut tried = cluster.run(&said);
        if tried.is_err() {
            // Drop each constraint that fails on its own.
            extras.retain(|it| {
                let alone = core::slice::from_ref(it);
                let problem = cluster.clone().run(&text(alone, "")).err();
                if let Some(problem) = &problem {
                    self.leave(it.line, &it.what, &problem.message);
                }
                problem.is_none()
            });
            said = text(&extras, &spread);
            tried = cluster.run(&said);
        }
        if let (Err(problem), false) = (&tried, spread.is_empty()) {
            self.leave(
                draft.line,
                &draft.name,
                &format!("how it is spread is left out: {}", problem.message),
            );
            said = text(&extras, "");
            tried = cluster.run(&said);
        }
        if let Err(problem) = tried {
            self.leave(draft.line, &draft.name, &problem.message);
            return None;
        }
        for index in &draft.indexes {
            let unique = if index.unique { "unique " } else { "" };
            let scope = index.scope;
            let included = match &*index.included {
                [] => String::new(),
                included => format!(" include ({})", names(included)),
            };
            let filter = match &*index.filter {
                [] => String::new(),
                filter => format!(" where {}", self.expression(bare(filter))),
            };
            let create = |called: &str| {
                format!(
                    "create {unique}index {} on {own} ({}){included}{filter}{scope};\n",
                    name(called),
                    names(&index.columns)
                )
            };
            // Outside PostgreSQL, index names are unique only per table.
            let mut text = create(&index.name);
            if cluster.gateway().catalog().indexed(&index.name).is_some() {
                text = create(&format!("{}_{}", draft.name, index.name));
            }
            match cluster.run(&text) {
                Ok(_) => said += &text,
                Err(problem) => self.leave(index.line, &index.name, &problem.message),
            }
        }
        Some(said)
    }

    fn column_of(&mut self, draft: &Draft, column: &Column) -> String {
        let what = format!("{}.{}", draft.name, column.name);
        let is_key = draft.keys.iter().any(|it| it.primary && it.columns == [column.name.as_str()]);
        let own = name(&column.name);
        let default = column.default.as_deref().unwrap_or_default();
        let counts = column.counts
            || default.iter().any(|it| matches!(it.text.as_str(), "nextval" | "unique_rowid"));
        if counts && is_key {
            let word = if column.kind.word == "bigint" { "bigserial" } else { "serial" };
            return format!("{own} {word} primary key");
        }
        let mut said = format!("{own} {}", column.kind.word);
        if counts {
            said += " generated by default as identity";
        } else if !default.is_empty() && default[0].text != "null" {
            let default = self.preset(default);
            let alone = format!(
                "create table t (c {} default {default}); insert into t default values",
                column.kind.word
            );
            match Cluster::new(Settings::default()).run(&alone) {
                Ok(_) => said += &format!(" default {default}"),
                Err(problem) => {
                    let why = format!("its DEFAULT is left out: {}", problem.message);
                    self.leave(column.line, &what, &why);
                }
            }
        }
        if is_key {
            said += " primary key";
        } else if column.required {
            said += " not null";
        }
        said
    }

    fn checks(&self, draft: &Draft) -> Vec<Extra> {
        let what = || format!("a CHECK of {}", draft.name);
        let own = draft.checks.iter().map(|(check, line)| Extra {
            said: format!("check ({})", self.expression(bare(check))),
            what: what(),
            line: *line,
        });
        let values = draft.columns.iter().filter(|it| !it.kind.values.is_empty()).map(|it| {
            let values = it.kind.values.iter().map(|it| format!("'{}'", it.replace('\'', "''")));
            let values: Vec<String> = values.collect();
            let said = format!("check ({} in ({}))", name(&it.name), values.join(", "));
            Extra { said, what: what(), line: it.line }
        });
        own.chain(values).collect()
    }

    fn foreign_of(&self, draft: &Draft, foreign: &Foreign) -> Extra {
        let table =
            self.place(&foreign.table).map_or(&foreign.table.name, |at| &self.drafts[at].name);
        let targets = match &foreign.targets[..] {
            [] => String::new(),
            targets => format!(" ({})", names(targets)),
        };
        let said = format!(
            "foreign key ({}) references {}{targets}{}",
            names(&foreign.columns),
            name(table),
            foreign.rules
        );
        let what = format!("a foreign key of {}", draft.name);
        Extra { said, what, line: foreign.line }
    }

    /// The SHARD BY clause with a leading space; empty if unspecified.
    fn spread_of(&mut self, draft: &Draft) -> String {
        match &draft.spread {
            Spread::Open => String::new(),
            Spread::Ours(rule) => format!(" shard by {rule}"),
            Spread::Reference => " shard by reference".to_string(),
            Spread::Hash(column) => format!(" shard by hash ({})", name(column)),
            Spread::Product(column, product) => {
                let held = draft.columns.iter().find(|it| it.name == *column).map(|it| &it.kind);
                let held = held.filter(|it| it.lost.is_none() && it.values.is_empty());
                let kind = held.and_then(|it| Type::named(&it.word, Dialect::Postgres));
                if kind.and_then(|it| product.key_type(it)).is_some() {
                    return format!(" shard by hash ({}) using {}", name(column), product.word());
                }
                let why = "its key has another hash here: rows lie on other shards than there";
                self.leave(draft.line, &draft.name, why);
                format!(" shard by hash ({})", name(column))
            }
            Spread::List(column) => {
                let lists = draft.pieces.iter().filter_map(|it| match it {
                    Piece::List(values) => Some(format!("({})", self.values_of(values))),
                    _ => None,
                });
                let lists: Vec<String> = lists.collect();
                if lists.is_empty() {
                    return self.digests(draft, column);
                }
                format!(" shard by list ({}) in ({})", name(column), lists.join(", "))
            }
            Spread::Range(column) => {
                let bounds = self.bounds(draft, column);
                if bounds.is_empty() {
                    return self.digests(draft, column);
                }
                format!(" shard by range ({}) at ({})", name(column), bounds.join(", "))
            }
        }
    }

    fn digests(&mut self, draft: &Draft, column: &str) -> String {
        let why = "nothing says where its pieces begin, so it is spread by HASH";
        self.leave(draft.line, &draft.name, why);
        format!(" shard by hash ({})", name(column))
    }

    /// Sorted boundaries between range partitions. The outermost bounds are omitted unless an
    /// unbounded or DEFAULT partition holds rows beyond them.
    fn bounds(&self, draft: &Draft, column: &str) -> Vec<String> {
        let Some(column) = draft.columns.iter().find(|it| it.name == column) else {
            return Vec::new();
        };
        let (mut lows, mut highs, mut is_open) = (Vec::new(), Vec::new(), (false, false));
        for piece in &draft.pieces {
            match piece {
                Piece::Range(low, high) => {
                    is_open.0 |= low.is_none();
                    is_open.1 |= high.is_none();
                    lows.extend(low.as_ref().map(|it| self.preset(it)));
                    highs.extend(high.as_ref().map(|it| self.preset(it)));
                }
                Piece::Rest => is_open = (true, true),
                Piece::List(_) | Piece::Hash => {}
            }
        }
        let all: Vec<&String> = lows.iter().chain(&highs).collect();
        let rows =
            all.iter().enumerate().map(|(at, it)| format!("({at}, {it}::{})", column.kind.word));
        let rows: Vec<String> = rows.collect();
        let sort = format!(
            "select min(i), b from (values {}) as v (i, b) group by b order by b",
            rows.join(", ")
        );
        let sorted = Cluster::new(Settings::default()).run(&sort).unwrap_or_default();
        let rows = sorted.first().map_or(&[][..], |it| &it.rows);
        let place = |row: &crate::value::Row| match row.first() {
            Some(Value::Integer(at)) => all.get(*at as usize).map(|it| (*it).clone()),
            _ => None,
        };
        let mut bounds: Vec<String> = rows.iter().filter_map(place).collect();
        if !is_open.0 && !bounds.is_empty() {
            bounds.remove(0);
        }
        if !is_open.1 {
            bounds.pop();
        }
        bounds
    }

    /// Returns a short label for warnings, and the SQL.
    fn other(&self, tokens: &[super::lexer::Token]) -> (String, String) {
        let text = self.expression(tokens);
        let what = text.split(" as ").next().unwrap_or_default();
        let what: String = what.chars().take(60).collect();
        (what, text)
    }
}
