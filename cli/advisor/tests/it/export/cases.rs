//! The schemas and designs to export.

use shardlab_advisor::export::{export, quote::identifier};
use shardlab_advisor::model::{Design, Export, Options, Placement, Schema, TableDesign, Target};
use shardlab_advisor::{
    Advisor,
    input::{InMemoryFile, read_all},
};
use shardlab_test_scale::corpora;
use std::fs;

/// Brings the longest names to PostgreSQL's limit of 63 bytes.
pub(super) const HOSTILE: &str = "\"'`\\ $body$;--\n$(false)<b>|%s.*/:X\n\\q\nééééééééé";
pub(super) const ROWS: usize = 18;
/// The entries of the two global indexes.
pub(super) const LOOKUP_ROWS: usize = 4;

/// A schema with the design for which it is exported.
pub(super) struct Case {
    pub name: String,
    pub schema: Schema,
    pub design: Design,
    /// The ending of the fixture's names; `None` for the corpus, which is exported without rows.
    pub suffix: Option<&'static str>,
}

impl Case {
    pub(super) fn export(&self, target: Target) -> Export {
        export(&self.schema, &self.design, &Options { target, shards: 2, ..Options::default() })
    }

    pub(super) fn file(&self, target: Target, name: &str) -> String {
        self.export(target).files.into_iter().find(|file| file.name == name).unwrap().text
    }
}

/// Replaces each `<name>`.
pub(super) fn with_names(sql: &str, suffix: &str) -> String {
    let parts = sql.split(['<', '>']).enumerate();
    parts
        .map(
            |(index, part)| {
                if index % 2 == 1 { identifier(&format!("{part}{suffix}")) } else { part.into() }
            },
        )
        .collect()
}

pub(super) fn fixture(suffix: &'static str) -> Case {
    let sql = with_names(include_str!("fixtures/schema.sql"), suffix);
    let mut schema =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: sql.as_bytes() }]).unwrap().schema;
    // Puts `crops` before its parent.
    schema.tables.sort_by_key(|table| table.name.clone());
    let names =
        |list: &str| list.split_whitespace().map(|name| format!("{name}{suffix}")).collect();
    let tables = schema.tables.iter().map(|table| {
        let (placement, key, group, indexes) = match table.name.strip_suffix(suffix).unwrap() {
            "plans" | "banners" => (Placement::Reference, "", "", ""),
            "users" => (Placement::Sharded, "id", "user", "email"),
            "posts" => (Placement::Sharded, "author", "user", ""),
            "images" | "crops" => (Placement::Backfill, "author", "user", ""),
            "likes" => (Placement::Sharded, "fan", "user", "post"),
            "alerts" => (Placement::Sharded, "level day", "alert", ""),
            _ => (Placement::Unsharded, "", "", ""),
        };
        TableDesign {
            table: table.name.clone(),
            placement,
            key: names(key),
            group: group.into(),
            backfill: (placement == Placement::Backfill).then(|| table.foreign_keys[0].clone()),
            global_indexes: names(indexes),
        }
    });
    let design = Design { tables: tables.collect() };
    Case { name: "fixture".into(), schema, design, suffix: Some(suffix) }
}

/// The schema `sql`, with all tables co-located by their first columns.
pub(super) fn sharded_by_first_column(sql: &str) -> Case {
    let schema =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: sql.as_bytes() }]).unwrap().schema;
    let tables = schema.tables.iter().map(|table| TableDesign {
        table: table.name.clone(),
        placement: Placement::Sharded,
        key: vec![table.columns[0].name.clone()],
        group: "all".into(),
        ..TableDesign::default()
    });
    let design = Design { tables: tables.collect() };
    Case { name: sql.into(), schema, design, suffix: None }
}

/// The hostile fixture, then the advice for every schema of the corpus.
pub(super) fn all(target: Target) -> impl Iterator<Item = Case> {
    let entries = corpora::find_or_skip("schemas").map(|corpus| fs::read_dir(corpus).unwrap());
    let mut paths: Vec<_> =
        entries.into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let schemas =
        paths.into_iter().flat_map(|path| [path.join("schema.sql"), path.join("schema-mysql.sql")]);
    [fixture(HOSTILE)].into_iter().chain(schemas.filter_map(move |path| {
        let input = read_all(&[InMemoryFile { name: "schema.sql", bytes: &fs::read(&path).ok()? }])
            .unwrap();
        let advisor = Advisor::new(input, Options { target, ..Options::default() }).unwrap();
        let design = advisor.ranking.candidates[0].design.clone();
        Some(Case {
            name: path.display().to_string(),
            schema: advisor.input.schema,
            design,
            suffix: None,
        })
    }))
}
