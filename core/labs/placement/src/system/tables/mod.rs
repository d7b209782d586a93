//! Vertical partitioning: how many bytes a table's queries read before and after its columns are
//! split into groups that are stored separately.
//!
//! ```text
//! table  users: id 8B, name 40B, avatar 30kB
//! groups users: name | avatar
//! query  users: 100% id name
//! ```
//!
//! `table` declares the columns and `groups` splits them. `query` (a point lookup) and `scan` each
//! name the columns that a percentage of the workload reads. In the example, a whole row spans four
//! pages of 8 kB, and a lookup reads them all. After the split it reads one page of names.
//!
//! Nothing is simulated, so a table needs no cluster. Its metrics are calculated with the cost
//! model in [`shardlab_placement::column`].

mod parse;
pub mod view_model;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use shardlab_base::number::{MAX_MILLIONTHS, Number, fraction_millionths};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, KeywordExample, MetricDoc};
use shardlab_placement::column::{Query, Table};
use shardlab_runtime::lab::{DeclarationInfo, Declarations};

pub(crate) const INFO: DeclarationInfo = DeclarationInfo {
    title: "Vertical partitioning",
    keywords: KEYWORDS,
    examples: EXAMPLES,
    metrics: METRICS,
    empty: || Box::new(Tables::default()),
};

const KEYWORDS: &[KeywordDoc] = &[
    KeywordDoc::new(
        "table",
        "declare a table's columns and their sizes; the first column is the key",
    ),
    KeywordDoc::new("groups", "partition a table vertically into column groups"),
    KeywordDoc::new("query", "declare a single-row query and its percentage of the workload"),
    KeywordDoc::new("scan", "declare a full table scan and its percentage of the workload"),
];

const EXAMPLES: &[KeywordExample] = &[
    KeywordExample::new("table", "table    users: id 8B, name 40B, avatar 30kB"),
    KeywordExample::new("groups", "groups   users: name | avatar"),
    KeywordExample::new("query", "query    users: 100% id name"),
    KeywordExample::new("scan", "scan     users: 100% name"),
];

const METRICS: &[MetricDoc] = &[
    MetricDoc::bytes(
        "read-before",
        "bytes read per query before vertical partitioning",
        "a query read {value} before the table was split",
    )
    .with_example("< 10MB"),
    MetricDoc::bytes(
        "read-after",
        "bytes read per query after vertical partitioning",
        "a query read {value} after the table was split",
    )
    .with_example("< 1MB"),
    MetricDoc::fraction(
        "read-share",
        "bytes read after vertical partitioning, as a fraction of those read before",
        "queries read {value} as much data after the table was split",
    )
    .with_example("< 30%"),
    MetricDoc::bytes(
        "stored-before",
        "size of a table's pages before vertical partitioning",
        "the table took {value} before it was split",
    )
    .with_example("< 10GB"),
    MetricDoc::bytes(
        "stored-after",
        "size of a table's pages after vertical partitioning",
        "the table took {value} after it was split",
    )
    .with_example("< 10GB"),
];

/// One percent, in parts per million.
const PERCENT_PPM: u64 = 10_000;

/// The tables that a scenario declares.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tables {
    /// In source order.
    pub specs: Vec<TableSpec>,
}

/// A declared table with its column groups and its workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSpec {
    pub name: String,
    /// The first column is the key.
    pub column_names: Vec<String>,
    pub table: Table,
    /// The column indices of each group; empty if the table is not partitioned.
    pub groups: Vec<Vec<usize>>,
    pub queries: Vec<Query>,
}

impl TableSpec {
    /// The declared groups, plus one for the remaining columns. The key, column 0, is implicitly in
    /// every group and is not listed.
    #[must_use]
    pub fn groups_with_remainder(&self) -> Vec<Vec<usize>> {
        let mut groups = self.groups.clone();
        let is_grouped = |column: &usize| groups.iter().any(|group| group.contains(column));
        let ungrouped: Vec<usize> =
            (1..self.column_names.len()).filter(|column| !is_grouped(column)).collect();
        if !ungrouped.is_empty() || groups.is_empty() {
            groups.push(ungrouped);
        }
        groups
    }

    fn mean_bytes_read_before(&self) -> u64 {
        self.table.mean_bytes_read(&self.table.unpartitioned(), &self.queries)
    }

    fn mean_bytes_read_after(&self) -> u64 {
        self.table.mean_bytes_read(&self.groups_with_remainder(), &self.queries)
    }

    fn bytes_stored_before(&self) -> u64 {
        self.table.bytes_stored(&self.table.unpartitioned())
    }

    fn bytes_stored_after(&self) -> u64 {
        self.table.bytes_stored(&self.groups_with_remainder())
    }

    /// A warning if the table has a workload whose shares do not sum to 100 %.
    fn query_share_warning(&self) -> Option<String> {
        let total_ppm: u64 = self.queries.iter().map(|query| u64::from(query.share_ppm)).sum();
        if total_ppm == 100 * PERCENT_PPM || total_ppm == 0 {
            return None;
        }
        let percent = total_ppm / PERCENT_PPM;
        let hundredths = total_ppm % PERCENT_PPM * 100 / PERCENT_PPM;
        Some(format!(
            "query percentages of table `{}` sum to {percent}.{hundredths:02}%; they are \
             normalized to 100%",
            self.name
        ))
    }
}

impl Tables {
    /// The table named `subject`, or all tables for `None`.
    fn select(&self, subject: Option<&str>) -> Vec<&TableSpec> {
        self.specs.iter().filter(|spec| subject.is_none_or(|name| name == spec.name)).collect()
    }
}

impl Declarations for Tables {
    fn info(&self) -> &'static DeclarationInfo {
        &INFO
    }

    fn parse(&mut self, reader: &mut Reader<'_, '_>, cluster_names: &[&str]) -> ParseResult<()> {
        parse::parse_statement(reader, &mut self.specs, cluster_names)
    }

    fn names(&self) -> Vec<&str> {
        self.specs.iter().map(|spec| spec.name.as_str()).collect()
    }

    fn warnings(&self) -> Vec<String> {
        self.specs.iter().filter_map(TableSpec::query_share_warning).collect()
    }

    /// Without a subject, the sizes of all tables are added.
    fn metric(&self, keyword: &str, subject: Option<&str>) -> Option<Number> {
        let tables = self.select(subject);
        if tables.is_empty() {
            return None;
        }
        let sum = |bytes_of: fn(&TableSpec) -> u64| {
            tables.iter().copied().map(bytes_of).fold(0, u64::saturating_add)
        };
        Some(match keyword {
            "read-before" => Number::bytes(sum(TableSpec::mean_bytes_read_before)),
            "read-after" => Number::bytes(sum(TableSpec::mean_bytes_read_after)),
            "read-share" => Number::fraction(fraction_millionths(
                sum(TableSpec::mean_bytes_read_after),
                sum(TableSpec::mean_bytes_read_before),
            )),
            "stored-before" => Number::bytes(sum(TableSpec::bytes_stored_before)),
            "stored-after" => Number::bytes(sum(TableSpec::bytes_stored_after)),
            _ => return None,
        })
    }

    fn unmeasured_reason(&self, keyword: &str, subject: Option<&str>) -> Option<&'static str> {
        if self.metric(keyword, subject)?.millionths == MAX_MILLIONTHS {
            return Some("the size is too large to represent");
        }
        // Queries read nothing if the table has no rows, or if their shares are all 0%.
        let is_read = self.select(subject).iter().any(|spec| spec.mean_bytes_read_before() > 0);
        (keyword.starts_with("read-") && !is_read).then_some("no query reads a row of the table")
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}
