//! Imports a Vitess VSchema. The primary vindex becomes the shard key; lookup vindexes become
//! global indexes. The JSON arrives as SQL lexer tokens. A *draft* is a definition being imported.

use super::SchemaImporter;
use super::draft::{ColumnDraft, IndexDraft, TableDistribution, TableDraft};
use super::lexer::{Token, TokenKind};
use super::reader::{QualifiedName, TokenReader, split_commas};

use crate::shard::VendorHash;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Bounds the search for keyspaces in nested JSON objects.
const MAX_KEYSPACE_DEPTH: usize = 4;

fn json_members(tokens: &[Token]) -> Vec<(&str, &[Token])> {
    let inner = TokenReader::new(tokens).bracketed().unwrap_or_default();
    let is_member = |it: &'_ [Token]| it.len() > 2 && it[1].text == ":";
    split_commas(inner)
        .into_iter()
        .filter(|it| is_member(it))
        .map(|it| (it[0].text.as_str(), &it[2..]))
        .collect()
}

fn json_field<'t>(tokens: &'t [Token], name: &str) -> Option<&'t [Token]> {
    json_members(tokens).into_iter().find(|(key, _)| *key == name).map(|(_, value)| value)
}

fn json_string<'t>(tokens: &'t [Token], name: &str) -> Option<&'t str> {
    json_field(tokens, name)?.first().map(|it| it.text.as_str())
}

fn json_elements(tokens: &[Token]) -> Vec<&[Token]> {
    TokenReader::new(tokens).bracketed().map(split_commas).unwrap_or_default()
}

impl SchemaImporter {
    /// Reads one keyspace, or an object that contains several.
    pub(super) fn read_vschema(&mut self, tokens: &[Token]) {
        self.read_keyspace(tokens, MAX_KEYSPACE_DEPTH);
    }

    fn read_keyspace(&mut self, tokens: &[Token], remaining_depth: usize) {
        let line = tokens.first().map_or(1, |it| it.line);
        let Some(tables) = json_field(tokens, "tables") else {
            for (_, inner) in json_members(tokens)
                .into_iter()
                .filter(|(_, value)| value[0].text == "{" && remaining_depth > 0)
            {
                self.read_keyspace(inner, remaining_depth - 1);
            }
            return;
        };
        if json_string(tokens, "sharded") == Some("false") {
            self.warn(
                line,
                "keyspace",
                "tables of an unsharded keyspace are distributed across all shards",
            );
        }
        let vindexes = json_field(tokens, "vindexes").unwrap_or_default();
        for (name, table) in json_members(tables) {
            self.read_vschema_table(name, table, vindexes);
        }
    }

    fn read_vschema_table(&mut self, name: &str, table: &[Token], vindexes: &[Token]) {
        let line = table.first().map_or(1, |it| it.line);
        let kind = json_string(table, "type").unwrap_or_default();
        if kind == "sequence" {
            return;
        }
        let path = QualifiedName { schema: None, name: name.to_string() };
        let table_position =
            self.draft_index(&path).or_else(|| self.draft_from_vschema(path, table, line));
        let Some(table_position) = table_position else {
            self.warn(line, name, "table skipped: no CREATE TABLE defines its columns");
            return;
        };
        if kind == "reference" {
            self.set_distribution(table_position, TableDistribution::Reference);
            return;
        }
        for (position, vindex) in json_field(table, "column_vindexes")
            .map(json_elements)
            .unwrap_or_default()
            .into_iter()
            .enumerate()
        {
            let columns = json_field(vindex, "columns").map(json_elements).unwrap_or_default();
            let first = columns.first().and_then(|it| it.first()).map(|it| it.text.as_str());
            let Some(column) = json_string(vindex, "column").or(first) else { continue };
            let vindex_name = json_string(vindex, "name").unwrap_or_default();
            let vindex_type = json_field(vindexes, vindex_name)
                .and_then(|it| json_string(it, "type"))
                .unwrap_or(vindex_name);
            let line = vindex.first().map_or(line, |it| it.line);
            // The first vindex is the primary one.
            if position > 0 && vindex_type.contains("lookup") {
                // A unique vindex is unique only in its owner table.
                let owner =
                    json_field(vindexes, vindex_name).and_then(|it| json_string(it, "owner"));
                let unique =
                    vindex_type.contains("unique") && columns.len() < 2 && owner == Some(name);
                // The suffix avoids a clash with a lookup table that is named after its vindex.
                let name = format!("{vindex_name}_vindex");
                self.drafts[table_position].indexes.push(IndexDraft {
                    name,
                    unique,
                    definition_sql: format!("({}) global", super::quote_identifier(column)),
                    line,
                });
                continue;
            }
            if position > 0 {
                let reason = "secondary vindex skipped; lookups on this column query all shards";
                self.warn(line, &format!("{name}.{column}"), reason);
                continue;
            }
            // `VendorHash` reimplements other databases' hash functions, so that rows are placed as
            // they are there. Those of Vitess are named `vitess_<vindex type>`.
            let matches_type = |(hash_name, _): &&(&str, VendorHash)| {
                hash_name.strip_prefix("vitess_") == Some(vindex_type)
            };
            if let Some((_, vendor_hash)) = VendorHash::ALL.iter().find(matches_type) {
                self.set_distribution(
                    table_position,
                    TableDistribution::VendorHash(alloc::vec![column.into()], *vendor_hash),
                );
                continue;
            }
            if vindex_type.starts_with("region") {
                let reason = "region vindexes are not supported; using hash sharding";
                self.warn(line, &format!("{name}.{column}"), reason);
            } else {
                let reason = format!(
                    "vindex type {vindex_type} is not supported; row placement will differ"
                );
                self.warn(line, &format!("{name}.{column}"), &reason);
            }
            self.set_distribution(
                table_position,
                TableDistribution::Hash(alloc::vec![column.into()]),
            );
        }
    }

    /// Creates a table that has no CREATE TABLE from the VSchema's column list.
    fn draft_from_vschema(
        &mut self,
        source_name: QualifiedName,
        table: &[Token],
        line: u32,
    ) -> Option<usize> {
        let columns = json_elements(json_field(table, "columns")?);
        let column = |column_json: &&[Token]| {
            let type_name = json_string(column_json, "type").unwrap_or("text").to_lowercase();
            let type_tokens = [Token { kind: TokenKind::Word, text: type_name, line }];
            let data_type = self.read_type(&mut TokenReader::new(&type_tokens))?;

            Some(ColumnDraft {
                name: json_string(column_json, "name")?.into(),
                data_type,
                line,
                ..ColumnDraft::default()
            })
        };
        let columns: Vec<ColumnDraft> = columns.iter().filter_map(column).collect();
        if columns.is_empty() {
            return None;
        }
        let name: String = source_name.name.clone();
        self.drafts.push(TableDraft { source_name, name, line, columns, ..TableDraft::default() });
        Some(self.drafts.len() - 1)
    }
}
