//! Imports a Vitess VSchema. The primary vindex becomes the shard key; lookup vindexes become
//! global indexes.

use super::Schema;
use super::draft::{Column, Draft, Index, Spread};
use super::kind::Held;
use super::lexer::{Kind, Token};
use super::reader::{Path, Reader, listed};
use crate::shard::Product;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

const DEPTH: usize = 4;

fn pairs(tokens: &[Token]) -> Vec<(&str, &[Token])> {
    let inner = Reader::new(tokens).group().unwrap_or_default();
    let pair = |it: &'_ [Token]| it.len() > 2 && it[1].text == ":";
    listed(inner)
        .into_iter()
        .filter(|it| pair(it))
        .map(|it| (it[0].text.as_str(), &it[2..]))
        .collect()
}

fn get<'t>(tokens: &'t [Token], name: &str) -> Option<&'t [Token]> {
    pairs(tokens).into_iter().find(|it| it.0 == name).map(|it| it.1)
}

fn text<'t>(tokens: &'t [Token], name: &str) -> Option<&'t str> {
    get(tokens, name)?.first().map(|it| it.text.as_str())
}

fn items(tokens: &[Token]) -> Vec<&[Token]> {
    Reader::new(tokens).group().map(listed).unwrap_or_default()
}

impl Schema {
    /// Reads one keyspace, or an object that contains several.
    pub(super) fn vschema(&mut self, tokens: &[Token]) {
        self.keyspace(tokens, DEPTH);
    }

    fn keyspace(&mut self, tokens: &[Token], depth: usize) {
        let line = tokens.first().map_or(1, |it| it.line);
        let Some(tables) = get(tokens, "tables") else {
            for (_, inner) in
                pairs(tokens).into_iter().filter(|it| it.1[0].text == "{" && depth > 0)
            {
                self.keyspace(inner, depth - 1);
            }
            return;
        };
        if text(tokens, "sharded") == Some("false") {
            self.leave(
                line,
                "a keyspace",
                "it is not sharded there, and here its tables lie on all shards",
            );
        }
        let vindexes = get(tokens, "vindexes").unwrap_or_default();
        for (name, table) in pairs(tables) {
            self.vtable(name, table, vindexes);
        }
    }

    fn vtable(&mut self, name: &str, table: &[Token], vindexes: &[Token]) {
        let line = table.first().map_or(1, |it| it.line);
        let kind = text(table, "type").unwrap_or_default();
        if kind == "sequence" {
            return;
        }
        let path = Path { schema: None, name: name.to_string() };
        let at = self.place(&path).or_else(|| self.listed_table(path, table, line));
        let Some(at) = at else {
            self.leave(line, name, "no CREATE TABLE says which columns it has");
            return;
        };
        if kind == "reference" {
            self.spread(at, Spread::Reference);
            return;
        }
        for (rank, vindex) in
            get(table, "column_vindexes").map(items).unwrap_or_default().into_iter().enumerate()
        {
            let columns = get(vindex, "columns").map(items).unwrap_or_default();
            let first = columns.first().and_then(|it| it.first()).map(|it| it.text.as_str());
            let Some(column) = text(vindex, "column").or(first) else { continue };
            let used = text(vindex, "name").unwrap_or_default();
            let how = get(vindexes, used).and_then(|it| text(it, "type")).unwrap_or(used);
            let line = vindex.first().map_or(line, |it| it.line);
            if rank > 0 && how.contains("lookup") {
                // A unique vindex is unique only in its owner table.
                let owner = get(vindexes, used).and_then(|it| text(it, "owner"));
                let unique = how.contains("unique") && columns.len() < 2 && owner == Some(name);
                // The lookup table may be in the schema too, under the name of its vindex.
                let (name, columns) = (format!("{used}_vindex"), Vec::from([column.into()]));
                self.drafts[at].indexes.push(Index {
                    name,
                    unique,
                    scope: " global",
                    included: Vec::new(),
                    columns,
                    filter: Vec::new(),
                    line,
                });
                continue;
            }
            if rank > 0 {
                let why = "a second vindex is left out: other columns are looked up on all shards";
                self.leave(line, &format!("{name}.{column}"), why);
                continue;
            }
            let is_it = |it: &&(&str, Product)| it.0.strip_prefix("vitess_") == Some(how);
            if let Some((_, product)) = Product::ALL.iter().find(is_it) {
                self.spread(at, Spread::Product(column.into(), *product));
                continue;
            }
            if how.starts_with("region") {
                let why = "no row is bound to a region: it is spread by HASH";
                self.leave(line, &format!("{name}.{column}"), why);
            } else {
                let why = format!("there is no vindex {how}: rows lie on other shards than there");
                self.leave(line, &format!("{name}.{column}"), &why);
            }
            self.spread(at, Spread::Hash(column.into()));
        }
    }

    /// Creates a table that has no CREATE TABLE from the VSchema's column list.
    fn listed_table(&mut self, path: Path, table: &[Token], line: u32) -> Option<usize> {
        let columns = items(get(table, "columns")?);
        let column = |it: &&[Token]| {
            let word = text(it, "type").unwrap_or("text").to_lowercase();
            let word = [Token { kind: Kind::Word, text: word, line }];
            let kind = self.kind(&mut Reader::new(&word))?;
            let kind = Held { lost: None, ..kind };
            Some(Column { name: text(it, "name")?.into(), kind, line, ..Column::default() })
        };
        let columns: Vec<Column> = columns.iter().filter_map(column).collect();
        if columns.is_empty() {
            return None;
        }
        let name: String = path.name.clone();
        self.drafts.push(Draft { path, name, line, columns, ..Draft::default() });
        Some(self.drafts.len() - 1)
    }
}
