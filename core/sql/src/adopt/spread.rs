//! Derives sharding from PARTITION BY (PostgreSQL, MySQL, CockroachDB), CockroachDB's LOCALITY and
//! Citus calls.

use super::Schema;
use super::draft::{Column, Draft, Piece, Spread};
use super::kind::Held;
use super::lexer::{Kind, Token};
use super::reader::{Path, Reader, listed};
use crate::shard::Product;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Returns `None` if unbounded.
fn bound(tokens: &[Token]) -> Option<Vec<Token>> {
    let is_open = |it: &Token| {
        it.kind == Kind::Word && matches!(it.text.as_str(), "minvalue" | "maxvalue" | "unbounded")
    };
    // Only the first column of a composite bound is used.
    listed(tokens).first().filter(|it| !it.iter().any(is_open)).map(|it| (*it).into())
}

impl Schema {
    /// Reads the clauses after the column list of CREATE TABLE.
    pub(super) fn tail(&mut self, draft: &mut Draft, mut reader: Reader<'_>) {
        while reader.seeks(&["partition", "inherits", "locality", "regional", "global", "shard"]) {
            let line = reader.peek().map_or(draft.line, |it| it.line);
            if reader.takes(&["partition", "by"]) {
                self.partition_by(draft, &mut reader, line);
            } else if reader.takes(&["shard", "by"]) {
                draft.spread = Spread::Ours(self.expression(reader.tokens));
                draft.pieces.clear();
                return;
            } else if reader.takes(&["inherits"]) {
                let parents = reader.group().map(listed).unwrap_or_default();
                for parent in parents {
                    let parent = Reader::new(parent).path().and_then(|it| self.draft(&it).cloned());
                    let columns = parent.into_iter().flat_map(|it| it.columns);
                    draft.columns.splice(0..0, columns);
                }
                self.leave(
                    line,
                    &draft.name,
                    "no table inherits: it has the columns, but its rows are its own",
                );
            } else if reader.takes(&["global"]) {
                draft.spread = Spread::Reference;
            } else if reader.takes(&["regional", "by", "row"]) {
                let column = if reader.takes(&["as"]) { reader.name() } else { None };
                self.by_region(draft, column);
            } else if reader.takes(&["regional"]) {
                self.leave(
                    line,
                    &draft.name,
                    "no table lies in one region: its rows are on all shards",
                );
                return;
            } else {
                reader.next();
            }
        }
    }

    /// REGIONAL BY ROW: one list partition per region.
    fn by_region(&mut self, draft: &mut Draft, column: Option<String>) {
        let name = column.unwrap_or_else(|| "crdb_region".into());
        if !draft.columns.iter().any(|it| it.name == name) {
            // CockroachDB adds the region column implicitly.
            let text =
                |text: &String| Token { kind: Kind::Text, text: text.clone(), line: draft.line };
            draft.columns.push(Column {
                name: name.clone(),
                kind: Held { word: "text".into(), ..Held::default() },
                required: true,
                default: self.regions.first().map(|it| vec![text(it)]),
                line: draft.line,
                ..Column::default()
            });
        }
        draft.pieces = self
            .regions
            .iter()
            .map(|it| {
                let text = Token { kind: Kind::Text, text: it.clone(), line: draft.line };
                Piece::List(vec![vec![text]])
            })
            .collect();
        // If the regions are unknown, hashing still colocates each region's rows.
        let is_known = !self.regions.is_empty();
        draft.spread = if is_known { Spread::List(name) } else { Spread::Hash(name) };
    }

    fn partition_by(&mut self, draft: &mut Draft, reader: &mut Reader<'_>, line: u32) {
        reader.takes(&["linear"]);
        let Some(how) = reader.takes_any(&["hash", "key", "range", "list"]) else { return };
        reader.takes(&["columns"]);
        let by = reader.group().map(listed).unwrap_or_default();
        let column = match by.first() {
            Some([one]) if matches!(one.kind, Kind::Word | Kind::Quoted) => one.text.clone(),
            // MySQL's `KEY ()` means the primary key.
            None => match draft.keys.iter().find(|it| it.primary) {
                Some(key) if !key.columns.is_empty() => key.columns[0].clone(),
                _ => return,
            },
            Some(_) => {
                let why = "rows are spread by a column, not by what is worked out from it";
                self.leave(line, &draft.name, why);
                return;
            }
        };
        if by.len() > 1 {
            self.leave(line, &draft.name, "of the columns of its key only the first one is taken");
        }
        draft.spread = match how {
            "range" => Spread::Range(column),
            "list" => Spread::List(column),
            _ => Spread::Hash(column),
        };
        if reader.takes(&["partitions"]) {
            let count = reader.next().and_then(|it| it.text.parse().ok()).unwrap_or(0_usize);
            draft.pieces = vec![Piece::Hash; count.min(crate::limit::COLUMNS)];
        }
        if reader.is(&["subpartition"]) {
            self.leave(line, &draft.name, "pieces are not cut again: SUBPARTITION is left out");
            reader.seeks(&["("]);
        }
        let mut below = None;
        for piece in reader.group().map(listed).unwrap_or_default() {
            let mut piece = Reader::new(piece);
            piece.takes(&["partition"]);
            piece.name();
            if !piece.takes(&["values"]) {
                draft.pieces.push(Piece::Hash);
            } else if piece.takes(&["less", "than"]) {
                let upto = piece.group().and_then(bound);
                draft.pieces.push(Piece::Range(below, upto.clone()));
                below = upto;
            } else {
                self.values(draft, piece);
            }
        }
    }

    /// Reads FOR VALUES or DEFAULT and adds the partition to `parent`.
    pub(super) fn piece(&mut self, whole: &Path, mut reader: Reader<'_>, line: u32) {
        if reader.is(&["partition"]) || reader.seeks(&["for", "default"]) {
            reader.takes(&["for", "values"]);
        }
        let Some(at) = self.place(whole) else {
            self.leave(line, &whole.name, "a piece of a table that is not there");
            return;
        };
        let mut draft = core::mem::take(&mut self.drafts[at]);
        self.values(&mut draft, reader);
        if draft.is_piece {
            self.leave(line, &draft.name, "pieces are not cut again");
        }
        self.drafts[at] = draft;
    }

    /// FROM … TO …, IN …, WITH … or DEFAULT.
    fn values(&mut self, draft: &mut Draft, mut reader: Reader<'_>) {
        let piece = if reader.takes(&["from"]) {
            let from = reader.group().and_then(bound);
            reader.takes(&["to"]);
            Piece::Range(from, reader.group().and_then(bound))
        } else if reader.takes(&["in"]) {
            let values = reader.group().map(listed).unwrap_or_default();
            if values.iter().any(|it| it.iter().any(|it| it.text == "default")) {
                Piece::Rest
            } else {
                // Unwrap a parenthesized value.
                let first = |it: &&[Token]| {
                    Reader::new(it).group().map_or_else(|| (*it).into(), Into::into)
                };
                Piece::List(values.iter().map(first).collect())
            }
        } else if reader.takes(&["with"]) {
            // WITH (MODULUS …) identifies PostgreSQL.
            if let Spread::Hash(column) = &draft.spread {
                draft.spread = Spread::Product(column.clone(), Product::Postgres);
            }
            Piece::Hash
        } else {
            Piece::Rest
        };
        draft.pieces.push(piece);
    }

    /// Returns false if the statement is not a Citus distribution call.
    pub(super) fn distribute(&mut self, mut reader: Reader<'_>, line: u32) -> bool {
        let calls = [
            "create_distributed_table",
            "create_distributed_table_concurrently",
            "create_reference_table",
        ];
        if !reader.seeks(&calls) {
            return false;
        }
        let is_reference = reader.is(&["create_reference_table"]);
        reader.next();
        let given = reader.group().map(listed).unwrap_or_default();
        let text = |at: usize| -> Option<&String> {
            given.get(at)?.iter().find(|it| it.kind == Kind::Text).map(|it| &it.text)
        };
        // The string argument holds a possibly quoted table name.
        let tokens = super::lexer::tokens(text(0).map_or("", String::as_str));
        let path = Reader::new(&tokens).path();
        let Some(at) = path.as_ref().and_then(|it| self.place(it)) else {
            let name = path.map_or_else(String::new, |it| it.name);
            self.leave(line, &name, "a table that is not there cannot be spread");
            return true;
        };
        let name = self.drafts[at].name.clone();
        let named = |word: &str| {
            let is_it = |it: &&&[Token]| it.len() > 2 && it[0].text == word;
            given.iter().find(is_it).and_then(|it| it.last()).map(|it| it.text.as_str())
        };
        if named("colocate_with") == Some("none") {
            let why =
                "tables that are spread by HASH always lie together, whatever colocate_with says";
            self.leave(line, &name, why);
        }
        if !self.drafts[at].pieces.is_empty() && !is_reference {
            self.leave(
                line,
                &name,
                "each shard has whole tables: the pieces of PARTITION BY are left out",
            );
        }
        let spread = if is_reference {
            Spread::Reference
        } else {
            let is_named = given.get(2).is_some_and(|it| it.len() > 1);
            let how = named("distribution_type")
                .or_else(|| text(2).map(String::as_str).filter(|_| !is_named));
            if how.is_some_and(|it| it != "hash") {
                self.leave(
                    line,
                    &name,
                    "it is spread by HASH, as nothing says which shard has what",
                );
            }
            match text(1) {
                Some(column) => Spread::Product(column.trim_matches('"').into(), Product::Citus),
                None => Spread::Open,
            }
        };
        self.spread(at, spread);
        true
    }
}
