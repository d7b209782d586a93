//! Imports a Vitess VSchema, the JSON document that says how the tables of a keyspace are sharded.
//!
//! A *vindex* maps the values of a column to shards. A table's first vindex becomes its shard key,
//! and its lookup vindexes become global indexes:
//!
//! ```json
//! { "vindexes": { "by_id": { "type": "hash" } },
//!   "tables": { "users": { "column_vindexes": [{ "column": "id", "name": "by_id" }] } } }
//! ```
//!
//! This example shards `users` by the hash of `id`. A *keyspace* is Vitess's name for a database,
//! and a *lookup vindex* finds the shard of a value in a table. The crate's documentation defines
//! the other terms.

use crate::SchemaImporter;
use crate::draft::{ColumnDraft, IndexDraft, TableDistribution, TableDraft};
use crate::lexer::tokenize;
use crate::reader::{QualifiedName, TokenReader};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use serde_json::value::RawValue;
use shardlab_sql_query::storage::VendorHash;
use shardlab_sql_syntax::quote_identifier;
use shardlab_sql_value::json::RawNode;

/// Bounds the search for keyspaces in nested JSON objects.
const MAX_KEYSPACE_DEPTH: usize = 4;

/// A valid JSON value. It stays a slice of the file, so that a warning can name its line.
#[derive(Clone, Copy, Default)]
struct Json<'t> {
    text: &'t str,
    line: u32,
}

/// A member of a JSON object.
struct Member<'t> {
    key: String,
    value: Json<'t>,
}

impl<'t> Json<'t> {
    /// Gives each of `children` its line. They must be slices of this value, in ascending order.
    fn locate(self, children: impl Iterator<Item = &'t str>) -> Vec<Self> {
        let (mut counted, mut line) = (0, self.line);
        let locate = |text: &'t str| {
            let offset = self.text.substr_range(text).expect("a child is a slice").start;
            line += self.text[counted..offset].matches('\n').count() as u32;
            counted = offset;
            Self { text, line }
        };
        children.map(locate).collect()
    }

    /// The members of an object, in order. Other values have none.
    fn members(self) -> Vec<Member<'t>> {
        let Ok(RawNode::Object(members)) = RawNode::parse(self.text) else { return Vec::new() };
        let values = self.locate(members.iter().map(|(_, value)| *value));
        members.into_iter().zip(values).map(|((key, _), value)| Member { key, value }).collect()
    }

    fn field(self, name: &str) -> Option<Self> {
        self.members().into_iter().find(|member| member.key == name).map(|member| member.value)
    }

    /// The elements of the array in a field.
    fn list(self, name: &str) -> Vec<Self> {
        let array = self.field(name).unwrap_or_default();
        let Ok(RawNode::Array(elements)) = RawNode::parse(array.text) else { return Vec::new() };
        array.locate(elements.into_iter())
    }

    fn as_string(self) -> Option<String> {
        serde_json::from_str(self.text).ok()
    }

    /// The string in a field.
    fn string(self, name: &str) -> Option<String> {
        self.field(name)?.as_string()
    }
}

/// A vindex on a column of one table.
struct Vindex {
    name: String,
    kind: String,
    /// The table whose writes maintain a lookup vindex.
    owner: Option<String>,
    column: String,
    has_further_columns: bool,
    line: u32,
}

impl Vindex {
    /// Combines an element of a table's `column_vindexes` with the keyspace's `definitions`.
    fn read(usage: Json<'_>, definitions: &[Member<'_>]) -> Option<Self> {
        let columns = usage.list("columns");
        let column = usage.string("column").or_else(|| columns.first()?.as_string())?;
        let name = usage.string("name").unwrap_or_default();
        let definition = definitions.iter().find(|member| member.key == name);
        let definition = definition.map_or_default(|member| member.value);
        Some(Self {
            kind: definition.string("type").unwrap_or_else(|| name.clone()),
            owner: definition.string("owner"),
            name,
            column,
            has_further_columns: columns.len() > 1,
            line: usage.line,
        })
    }
}

/// The SQL type for a type of Vitess, which names numbers by their width in bits.
fn sql_type(vitess_type: &str) -> &str {
    match vitess_type {
        "int8" | "uint8" | "int16" => "smallint",
        "uint16" | "int24" | "uint24" | "int32" => "integer",
        "uint32" | "int64" => "bigint",
        "uint64" => "bigint unsigned",
        "float32" => "float4",
        "float64" => "float8",
        other => other,
    }
}

impl SchemaImporter {
    /// Reads one keyspace, or an object that contains several.
    pub(crate) fn read_vschema(&mut self, text: &str, line: u32) {
        if let Err(error) = serde_json::from_str::<&RawValue>(text) {
            let reason = format!("invalid JSON ({error}); the rest of the file is skipped");
            self.warn(line, "VSchema", &reason);
        } else if !self.read_keyspaces(Json { text, line }, MAX_KEYSPACE_DEPTH) {
            self.warn(line, "VSchema", "skipped: no keyspace lists any tables");
        }
    }

    /// Returns whether `json` is or contains a keyspace.
    fn read_keyspaces(&mut self, json: Json<'_>, remaining_depth: usize) -> bool {
        let Some(tables) = json.field("tables") else {
            let mut has_keyspace = false;
            for member in json.members() {
                has_keyspace |=
                    remaining_depth > 0 && self.read_keyspaces(member.value, remaining_depth - 1);
            }
            return has_keyspace;
        };
        if json.field("sharded").is_some_and(|sharded| sharded.text == "false") {
            let reason = "tables of an unsharded keyspace are distributed across all shards";
            self.warn(json.line, "keyspace", reason);
        }
        let definitions = json.field("vindexes").unwrap_or_default().members();
        for Member { key: name, value: table } in tables.members() {
            self.read_vschema_table(&name, table, &definitions);
        }
        true
    }

    /// Applies one entry of `tables`. `vindexes` are the keyspace's definitions, by name.
    fn read_vschema_table(&mut self, name: &str, table: Json<'_>, vindexes: &[Member<'_>]) {
        let kind = table.string("type").unwrap_or_default();
        // A sequence table is Vitess's own bookkeeping for generated IDs.
        if kind == "sequence" {
            return;
        }
        let path = QualifiedName { schema: None, name: name.into() };
        let Some(draft) = self.draft_index(&path).or_else(|| self.draft_from_vschema(path, table))
        else {
            return self.warn(
                table.line,
                name,
                "table skipped: no CREATE TABLE defines its columns",
            );
        };
        if kind == "reference" {
            return self.set_distribution(draft, TableDistribution::Reference);
        }
        for (position, usage) in table.list("column_vindexes").into_iter().enumerate() {
            match Vindex::read(usage, vindexes) {
                None => self.warn(usage.line, name, "vindex skipped: it names no column"),
                Some(vindex) if position == 0 => self.read_primary_vindex(draft, name, vindex),
                Some(vindex) => self.read_secondary_vindex(draft, name, &vindex),
            }
        }
    }

    /// Shards the table at index `draft` by its first vindex.
    fn read_primary_vindex(&mut self, draft: usize, table: &str, vindex: Vindex) {
        let Vindex { kind, column, line, .. } = vindex;
        // `VendorHash` reimplements other databases' hash functions, so that rows are placed as
        // they are there. Those of Vitess are named `vitess_<vindex type>`.
        let vendor_hash = VendorHash::ALL
            .iter()
            .find(|hash| hash.keyword().strip_prefix("vitess_") == Some(kind.as_str()));
        if let Some(hash) = vendor_hash {
            return self
                .set_distribution(draft, TableDistribution::VendorHash(vec![column], *hash));
        }
        let reason = if kind.starts_with("region") {
            "region vindexes are not supported; using hash sharding".into()
        } else {
            format!("vindex type {kind} is not supported; row placement will differ")
        };
        self.warn(line, &format!("{table}.{column}"), &reason);
        self.set_distribution(draft, TableDistribution::Hash(vec![column]));
    }

    /// Adds a global index to the table at index `draft`, if the vindex is a lookup.
    fn read_secondary_vindex(&mut self, draft: usize, table: &str, vindex: &Vindex) {
        if !vindex.kind.contains("lookup") {
            let reason = "secondary vindex skipped; lookups on this column query all shards";
            return self.warn(vindex.line, &format!("{table}.{}", vindex.column), reason);
        }
        self.drafts[draft].indexes.push(IndexDraft {
            // The suffix avoids a clash with a lookup table that is named after its vindex.
            name: format!("{}_vindex", vindex.name),
            // A unique vindex is unique only in its owner table. The index has just its first
            // column, which need not be unique by itself if there are more.
            unique: vindex.kind.contains("unique")
                && !vindex.has_further_columns
                && vindex.owner.as_deref() == Some(table),
            definition_sql: format!("({}) global", quote_identifier(&vindex.column)),
            line: vindex.line,
        });
    }

    /// Creates a table that has no CREATE TABLE from the VSchema's column list.
    fn draft_from_vschema(&mut self, source_name: QualifiedName, table: Json<'_>) -> Option<usize> {
        let line = table.line;
        let read_column = |column: Json<'_>| {
            let vitess_type = column.string("type").unwrap_or_else(|| "text".into()).to_lowercase();
            let type_tokens = tokenize(sql_type(&vitess_type));
            let data_type = self.read_type(&mut TokenReader::new(&type_tokens))?;
            let name = column.string("name")?;
            Some(ColumnDraft { name, data_type, line, ..ColumnDraft::default() })
        };
        let columns: Vec<_> = table.list("columns").into_iter().filter_map(read_column).collect();
        if columns.is_empty() {
            return None;
        }
        let name = source_name.name.clone();
        self.drafts.push(TableDraft { source_name, name, line, columns, ..TableDraft::default() });
        Some(self.drafts.len() - 1)
    }
}
