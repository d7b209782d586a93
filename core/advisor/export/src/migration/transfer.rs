//! Builds `copy-data.sh`, which copies the rows from a PostgreSQL source to the target.
//!
//! Each table is copied by one shell pipeline. psql runs a query that formats every row as COPY
//! data, a JSON object or an INSERT, and the target's client reads that output. The source does all
//! the conversion, so most functions here return SQL expressions for it to evaluate.

use super::shell_file;
use crate::plan::{Plan, PlannedTable};
use crate::quote::{identifier, identifiers, join, postgres_literal, shell};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, ExportFile, Kind, Target};

/// Runs psql quietly, without the user's `.psqlrc`, and stops at the first error.
pub(crate) const PSQL: &str = "psql -Xq -v ON_ERROR_STOP=1";

/// The settings with which pg_dump also reads. Without them, a row security policy would hide rows
/// instead of failing the copy, and the source's own settings could round floats or print intervals
/// in a form that the target reads differently.
const SOURCE_SETTINGS: &str =
    "SET row_security = off; SET extra_float_digits = 3; SET intervalstyle = postgres";

/// A table of the target, with the FROM clause of its rows in the source.
pub(crate) struct Rows<'a> {
    pub table: &'a PlannedTable,
    from: String,
}

/// Two shell commands, of which the first reads from the source and the second writes its output to
/// the target.
pub(crate) struct Pipeline {
    pub read: String,
    pub write: String,
}

/// A field of the JSON object that is printed for each row.
pub(crate) struct JsonField {
    pub name: String,
    /// A SQL expression that the source evaluates to JSON.
    pub value: String,
}

/// The tables to copy. These include the lookup tables, unless the target fills them on insert.
pub(crate) fn all_rows(plan: &Plan) -> Vec<Rows<'_>> {
    let target_fills_lookups = matches!(plan.target, Target::Postgres | Target::Vitess);
    let mut all = Vec::new();
    for table in &plan.tables {
        let mut from = identifier(&table.name);
        if let Some(key) = &table.surrogate_key {
            // The surrogate key is derived from the row's physical location. A random one would
            // differ between the copy of a table and the copies of its lookup tables.
            let value = "md5(tableoid::text || ctid::text)::uuid";
            from = format!("(SELECT *, {value} AS {} FROM {from}) t", identifier(key));
        }
        if !target_fills_lookups {
            for lookup in &table.lookups {
                let from = format!("{from} WHERE {} IS NOT NULL", identifier(&lookup.column));
                all.push(Rows { table: &lookup.table, from });
            }
        }
        all.push(Rows { table, from });
    }
    all
}

impl Rows<'_> {
    /// A command that prints the value of `expression` for each row.
    fn select(&self, expression: &str) -> String {
        read_source(&format!("SELECT {expression} FROM {}", self.from))
    }

    /// A command that prints each row as a JSON object. Fields whose value is NULL are left out.
    pub(crate) fn as_json(&self, fields: impl Iterator<Item = JsonField>) -> String {
        let fields = join(fields, ", ", |JsonField { name, value }| {
            let label = postgres_literal(&format!("{}:", serde_json::json!(name)));
            format!("{label} || ({value})::text")
        });
        // A NULL value makes its whole element NULL, which `array_to_string` skips.
        self.select(&format!("'{{' || array_to_string(ARRAY[{fields}]::text[], ',') || '}}'"))
    }

    /// A command that prints each row as an INSERT into the table `into`. In the target's dialect,
    /// `quote` quotes a name and `value` gives an expression for a column's literal.
    pub(crate) fn as_inserts(
        &self,
        into: &str,
        quote: fn(&str) -> String,
        value: fn(&Column) -> String,
    ) -> String {
        let columns = join(&self.table.columns, ", ", |column| quote(&column.name));
        let head = postgres_literal(&format!("INSERT INTO {into} ({columns}) VALUES ("));
        let values = join(&self.table.columns, ", ", value);
        self.select(&format!(
            "{head} || array_to_string(ARRAY[{values}]::text[], ', ', 'NULL') || ');'"
        ))
    }
}

/// A call of the shell function that `script` defines, which runs a query on the source.
fn read_source(query: &str) -> String {
    format!("read_source {}", shell(query))
}

/// An expression for a column as text: JSON for arrays, ISO 8601 for times, Base64 for bytes.
///
/// Infinite and BC times keep PostgreSQL's own notation, such as `infinity`, because `to_char`
/// would turn the former into NULL and drop the era of the latter.
pub(crate) fn as_text(column: &Column) -> String {
    let name = identifier(&column.name);
    match column.kind {
        Kind::Array => format!("to_json({name})::text"),
        Kind::Timestamp => {
            let iso = format!(r#"to_char({name}, 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')"#);
            let fits_iso = format!("isfinite({name}) AND {name} >= '0001-01-01'");
            format!("CASE WHEN {fits_iso} THEN {iso} ELSE {name}::text END")
        }
        Kind::Bytes => format!("replace(encode({name}, 'base64'), chr(10), '')"),
        Kind::Numeric => format!("{name}::numeric::text"),
        _ => format!("{name}::text"),
    }
}

/// An expression for a time as milliseconds since 1970, in text. An infinite time has no such
/// value, so the cast fails and stops the copy.
pub(crate) fn as_milliseconds(column: &Column) -> String {
    format!("floor(extract(epoch FROM {}) * 1000)::bigint::text", identifier(&column.name))
}

/// An expression that turns text into a string literal. `chr(39)` is the apostrophe.
pub(crate) fn as_literal(text: &str) -> String {
    format!("chr(39) || replace({text}, chr(39), repeat(chr(39), 2)) || chr(39)")
}

/// An expression for the JSON text `{"tag": value}`, which is NULL if the value is.
pub(crate) fn tagged(tag: &str, value: &str) -> String {
    format!(r#"'{{"{tag}":' || to_json({value})::text || '}}'"#)
}

/// The file `copy-data.sh`, which runs the pipelines one after another.
pub(crate) fn script(pipelines: impl Iterator<Item = Pipeline>) -> ExportFile {
    let commands = format!(
        "export PGTZ=UTC PGDATESTYLE=ISO PGCLIENTENCODING=UTF8\n\
         read_source() {{ {PSQL} -At -v FETCH_COUNT=10000 -d \"$SOURCE\" \
         -c '{SOURCE_SETTINGS}' -f - <<< \"$1\"; }}\n\n{}",
        join(pipelines, "\n\n", |Pipeline { read, write }| format!("{read} |\n    {write}"))
    );
    shell_file(
        "copy-data.sh",
        "Copies the rows of $SOURCE into empty tables. Stop writes first.",
        &commands,
    )
}

/// Copies rows and sequence positions to a target that speaks PostgreSQL's protocol.
pub(crate) fn to_postgres(plan: &Plan) -> ExportFile {
    // Prints one `setval` statement for each sequence of the source, for the target to run. Several
    // schemas may have a sequence of one name, so the one that the search path finds is set last.
    const SEQUENCES: &str = "SELECT format('SELECT setval(to_regclass(%L), %s);', \
        quote_ident(sequencename), last_value) FROM pg_sequences WHERE last_value IS NOT NULL \
        ORDER BY array_position(current_schemas(false), schemaname) DESC NULLS FIRST";
    let target = format!("{PSQL} -d \"$TARGET\"");
    let tables = all_rows(plan).into_iter().filter(|rows| !rows.table.columns.is_empty());
    let tables = tables.map(|Rows { table, from }| {
        let columns = identifiers(table.writable_columns().map(|column| &column.name));
        let write = format!("COPY {} ({columns}) FROM STDIN", identifier(&table.name));
        let read = format!("COPY (SELECT {columns} FROM {from}) TO STDOUT");
        Pipeline { read: read_source(&read), write: format!("{target} -c {}", shell(&write)) }
    });
    let sequences = Pipeline { read: read_source(SEQUENCES), write: target.clone() };
    script(tables.chain([sequences]))
}

/// A command that runs a file on the target.
pub(crate) fn apply(file: &str) -> String {
    format!("{PSQL} -d \"$TARGET\" -f {file}")
}

#[cfg(test)]
mod tests {
    use super::{Column, Kind, as_text};

    #[test]
    fn infinite_and_bc_times_bypass_to_char() {
        let column = Column { name: "expiry".into(), kind: Kind::Timestamp, ..Column::default() };
        assert_eq!(
            as_text(&column).replace('"', ""),
            "CASE WHEN isfinite(expiry) AND expiry >= '0001-01-01' \
             THEN to_char(expiry, 'YYYY-MM-DDTHH24:MI:SS.USZ') ELSE expiry::text END"
        );
    }
}
