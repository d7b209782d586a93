//! The contents of the user's files: a schema with its statistics, and a workload. The crate's
//! documentation defines templates, calls and shares.
//!
//! A share link holds these types as JSON, so every string in them is untrusted. Fields that hold
//! SQL must pass the export crate's `checked_schema` before they become part of a statement.

use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize, Serializer};

use crate::RefusedConstraint;

/// A value in PostgreSQL's text format; `None` is NULL.
pub type Cell = Option<String>;

/// Everything that the advisor knows about a database, combined from all of the user's files.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Input {
    pub schema: Schema,
    pub workload: Workload,
    pub sources: Vec<Source>,
}

/// A file that was read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Source {
    pub name: String,
    /// The detected format, such as `PostgreSQL csvlog`.
    pub format: String,
    /// A phrase that tells the user what was found in the file.
    pub summary: String,
    pub warnings: Vec<String>,
}

/// The definitions of a database, in PostgreSQL's syntax even if they came from MySQL.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Schema {
    /// CREATE TYPE, DOMAIN and SEQUENCE statements for PostgreSQL, without semicolons.
    pub prerequisites: Vec<String>,
    pub tables: Vec<Table>,
    /// CREATE VIEW statements, without semicolons.
    pub views: Vec<String>,
    /// The definitions that were left out because they could not be exported safely.
    pub omitted: Vec<RefusedConstraint>,
    /// Omitted views are listed apart, because they matter only to targets that get views.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted_views: Vec<RefusedConstraint>,
    /// The objects of which the advisor reads only the names, in ascending order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unexported: Vec<UnexportedObject>,
}

/// An object that changes the database's behavior, and that no export carries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UnexportedObject {
    pub kind: UnexportedKind,
    /// Includes the table where names are unique only within one, as in `audit on orders`.
    pub name: String,
}

/// The kind of an `UnexportedObject`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnexportedKind {
    /// The row-level security of a table.
    RowSecurity,
    Policy,
    Trigger,
    Rule,
    /// A function, a procedure or an aggregate.
    Function,
    Extension,
    /// An exclusion constraint on a single partition, or in the schema of a share link.
    Exclusion,
}

/// A table's definition, with whatever the input shows of its size and its rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// The indexes, including the primary key and unique constraints.
    pub indexes: Vec<Index>,
    pub foreign_keys: Vec<Relation>,
    /// The conditions of the CHECK constraints, in PostgreSQL's syntax.
    pub checks: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclusions: Vec<Exclusion>,
    /// The number of rows in the real table, if known.
    pub rows: Option<u64>,
    /// The size of the real table on disk, if known.
    pub bytes: Option<u64>,
    /// A bounded sample of the user's rows, in their original order.
    pub sample: Vec<Vec<Cell>>,
}

/// A column's definition and its statistics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Column {
    pub name: String,
    /// The type in PostgreSQL's syntax. For `serial`, this is the underlying integer type.
    pub sql_type: String,
    pub kind: Kind,
    /// The values of an enum type; empty for other types.
    pub enum_labels: Vec<String>,
    pub not_null: bool,
    /// An expression in PostgreSQL's syntax; `None` if `is_serial`.
    pub default: Option<String>,
    /// The expression of a stored generated column.
    pub generated: Option<String>,
    /// Whether a sequence fills the column, as with `serial` or `AUTO_INCREMENT`.
    pub is_serial: bool,
    /// The sequence of a serial column, if the schema names it. Several columns may share one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence: Option<String>,
    pub stats: Option<ColumnStats>,
    /// The original type, if the schema came from MySQL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mysql_type: Option<MysqlType>,
}

/// A column's type as MySQL declares it, such as `int(10) unsigned`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MysqlType {
    /// In lower case.
    pub name: String,
    /// A length, or a precision and a scale.
    pub modifiers: Vec<u32>,
    /// The values of an ENUM or a SET.
    pub labels: Vec<String>,
    pub is_unsigned: bool,
    pub is_zerofill: bool,
    /// The column's own character set and collation, or else those of its table.
    pub character_set: Option<String>,
    pub collation: Option<String>,
    /// The attribute BINARY, which selects the binary collation of the character set.
    pub has_binary_collation: bool,
    /// Whether the column has `ON UPDATE CURRENT_TIMESTAMP`.
    pub is_set_on_update: bool,
}

impl MysqlType {
    /// Whether the type has a character set.
    #[must_use]
    pub fn is_text(&self) -> bool {
        ["char", "varchar", "enum", "set"].contains(&self.name.as_str())
            || self.name.ends_with("text")
    }
}

/// The family of a column's type, without details such as width or precision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    #[default]
    Text,
    Integer,
    Numeric,
    Float,
    Boolean,
    Uuid,
    Bytes,
    Date,
    Timestamp,
    Enum,
    Json,
    Array,
    Other,
}

/// One of a column's most common values, with its share of the rows.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct CommonValue {
    pub text: String,
    pub share: f64,
}

/// Serialized as an array of the text and the share, which keeps share links short. The derived
/// `Deserialize` accepts that form.
impl Serialize for CommonValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.text, self.share).serialize(serializer)
    }
}

/// The distribution of a column's values, from `pg_stats` or computed from rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ColumnStats {
    /// The number of distinct values. Unlike `n_distinct` in `pg_stats`, it is an absolute count.
    pub distinct: f64,
    pub null_share: f64,
    pub average_bytes: u32,
    /// Values with their shares of the rows, most common first.
    pub common_values: Vec<CommonValue>,
    /// Ascending bounds that divide the values into buckets of about equally many rows.
    pub histogram: Vec<String>,
    /// The correlation between the order of the values and that of the rows, from -1 to 1.
    pub correlation: Option<f64>,
}

/// An index, a primary key or a unique constraint.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Index {
    pub name: String,
    pub columns: Vec<String>,
    /// The key of an expression index, which has no `columns`.
    pub expression: Option<String>,
    pub is_unique: bool,
    pub is_primary: bool,
    /// The WHERE condition of a partial index.
    pub predicate: Option<String>,
    #[serde(skip_serializing_if = "Timing::is_not_deferrable")]
    pub timing: Timing,
}

/// The moment at which a constraint is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timing {
    /// As each row is written.
    #[default]
    NotDeferrable,
    /// At the end of the statement, unless SET CONSTRAINTS defers the check.
    InitiallyImmediate,
    /// At COMMIT.
    InitiallyDeferred,
}

impl Timing {
    #[must_use]
    pub fn is_not_deferrable(&self) -> bool {
        *self == Self::NotDeferrable
    }
}

/// An exclusion constraint, which forbids two rows for which the operators of all elements hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Exclusion {
    pub name: String,
    /// The index method, such as `gist`.
    pub method: String,
    pub elements: Vec<ExclusionElement>,
    /// The WHERE condition of a partial constraint.
    pub predicate: Option<String>,
    pub timing: Timing,
}

impl Exclusion {
    /// The keys and the predicate.
    pub fn expressions_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.elements.iter_mut().map(|element| &mut element.key).chain(&mut self.predicate)
    }
}

/// One comparison of an exclusion constraint, such as `during WITH &&`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExclusionElement {
    /// A column or an expression, written like the key of an index.
    pub key: String,
    pub operator: String,
}

/// A declared or inferred foreign key: `columns` of `table` refer to `parent_columns` of `parent`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Relation {
    /// The name of the constraint; empty for an inferred relation.
    pub name: String,
    pub table: String,
    pub columns: Vec<String>,
    pub parent: String,
    pub parent_columns: Vec<String>,
    /// The referential actions as SQL, such as `ON DELETE CASCADE`.
    pub actions: String,
    pub evidence: Evidence,
}

/// The reason to believe that a relation exists, from the strongest to the weakest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Evidence {
    /// The schema has a foreign key.
    #[default]
    Declared,
    /// A statement joins the columns with a unique key of the parent.
    Join,
    /// The names suggest it, as `user_id` suggests `users`.
    Name,
}

/// The statements that the application runs, with their frequencies and a sample of their values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Workload {
    /// Queries and DML, without transaction control, settings and catalog queries.
    pub templates: Vec<Template>,
    /// A bounded, uniform sample of the transactions whose values are known, in order of time.
    pub sample: Vec<Vec<Call>>,
    /// Whether `sample` comes from a log, as opposed to one example per template.
    pub is_traced: bool,
    /// Whether `sample` has keyed pseudonyms, which keep the equality of values but not their
    /// order.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub has_keyed_pseudonyms: bool,
    /// Whether the log's timestamps are missing or too coarse, so that `sample` is partly in the
    /// order of its file. A replay follows that order, but the report must not depend on it.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub has_unknown_order: bool,
    /// Whether most calls come from the proxy's recordings, which usually show a test suite.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub may_show_tests: bool,
    /// Whether most of `sample` comes from the proxy's recordings, so that its values may be those
    /// of test fixtures. Unlike `may_show_tests`, this stays true if counters from production are
    /// added, because they have no values.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub has_recorded_sample: bool,
    /// The time that the calls span; `None` if the input does not show it.
    pub seconds: Option<f64>,
}

/// A statement without its values, with totals over all of its calls.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Template {
    /// The statement's text, with `$n` in place of the parameters and literals.
    pub sql: String,
    pub calls: u64,
    /// The execution time, if the input reports it.
    pub total_ms: Option<f64>,
    /// The rows that were returned or changed, if the input reports them.
    pub total_rows: Option<u64>,
}

/// One execution of a template, with the values that it was given.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Call {
    /// The template's position in `Workload::templates`.
    pub template: usize,
    /// SQL literals, such as `7`, `'x'` or `NULL`; the first is `$1`.
    pub arguments: Vec<String>,
}

impl Schema {
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.iter().find(|table| table.name == name)
    }
}

impl Column {
    #[must_use]
    pub fn is_smallint(&self) -> bool {
        ["smallint", "int2"].iter().any(|name| self.sql_type.eq_ignore_ascii_case(name))
    }

    #[must_use]
    pub fn is_bigint(&self) -> bool {
        ["bigint", "int8"].iter().any(|name| self.sql_type.eq_ignore_ascii_case(name))
    }
}

impl Table {
    /// The table's size, as given or as estimated from its number of rows.
    #[must_use]
    pub fn estimated_bytes(&self) -> Option<f64> {
        let from_rows = || Some(self.rows? as f64 * self.estimated_row_bytes());
        self.bytes.map(|bytes| bytes as f64).or_else(from_rows)
    }

    /// The size of one row, from the statistics of the columns where there are any.
    #[must_use]
    pub fn estimated_row_bytes(&self) -> f64 {
        /// The least width of a column, including its share of headers and indexes.
        const MIN_COLUMN_BYTES: u32 = 24;
        let width = |column: &Column| {
            let measured = column.stats.as_ref().map_or(0, |stats| stats.average_bytes);
            f64::from(measured.max(MIN_COLUMN_BYTES))
        };
        self.columns.iter().map(width).sum()
    }

    /// The position of the named column in `columns`, and in each row of `sample`.
    #[must_use]
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    #[must_use]
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The columns of the primary key; empty if there is none.
    #[must_use]
    pub fn primary_key(&self) -> &[String] {
        self.indexes.iter().find(|index| index.is_primary).map_or(&[], |index| &index.columns)
    }
}
