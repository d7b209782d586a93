//! Writes and reads `design.json`, in which a user keeps a design beside the application.
//!
//! `shardlab advise` and `shardlab verify` restore the design from the file, and take the schema
//! from their other input. `shardlab record` has no other input, so the file also holds the schema.
//! Rows and statistics are left out, because the file is meant to be committed.
//!
//! The file may have been edited, or come from a stranger. Its schema is only ever analyzed, and
//! never becomes a part of a statement or an export.

use crate::access::RoutedDesign;
use crate::export::quote::printable_json;
use crate::model::{Design, ExportFile, Input, Options, Schema, TableDesign};
use crate::{Advisor, input};
use alloc::{format, string::String, vec::Vec};
use serde::{Deserialize, Serialize};

/// The contents of `design.json`. The output of `shardlab advise --json` has these fields too.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SavedDesign {
    pub tables: Vec<TableDesign>,
    /// The options without their pins, which `tables` already reflects.
    #[serde(default)]
    pub options: Options,
    /// The schema before any backfill. Older files lack it.
    #[serde(default)]
    pub schema: Option<Schema>,
}

impl SavedDesign {
    pub const FILE_NAME: &str = "design.json";

    #[must_use]
    pub fn new(advisor: &Advisor, design: &Design) -> Self {
        let mut tables = advisor.input.schema.tables.clone();
        for table in &mut tables {
            table.sample.clear();
            (table.rows, table.bytes) = (None, None);
            for column in &mut table.columns {
                column.stats = None;
            }
        }
        Self {
            tables: design.tables.clone(),
            options: Options { pins: Vec::new(), ..advisor.options.clone() },
            schema: Some(Schema { tables, views: advisor.all_views.clone(), ..Schema::default() }),
        }
    }

    /// The file that every export includes.
    #[must_use]
    pub fn to_file(&self) -> ExportFile {
        let json = serde_json::to_string_pretty(self).expect("the model has only string keys");
        ExportFile { name: Self::FILE_NAME.into(), text: printable_json(&json) + "\n" }
    }

    /// Prepares the design for routing. Fails if the file is inconsistent. The error may quote
    /// names from the file.
    pub fn into_routed(self) -> Result<RoutedDesign, String> {
        let schema = self.schema.ok_or(
            "the file has no schema; save it again with `shardlab advise --design FILE --export DIR`",
        )?;
        let input = Input { schema, ..Input::default() };
        input::validate(&input)?;
        self.tables.iter().try_for_each(check_placement)?;
        RoutedDesign::new(&input.schema, &Design { tables: self.tables }, self.options.target)
    }
}

/// A misspelled field gets its default. That could leave a table unsharded, or co-locate unrelated
/// tables, and a check would then pass for the wrong reason.
fn check_placement(
    TableDesign { table, placement, key, group, .. }: &TableDesign,
) -> Result<(), String> {
    let (problem, is_consistent) = if placement.has_key() {
        ("needs both a key and a group", !key.is_empty() && !group.is_empty())
    } else {
        ("cannot have a key", key.is_empty())
    };
    let placement = placement.keyword();
    is_consistent.ok_or_else(|| format!("the {placement} table `{table}` {problem}"))
}
