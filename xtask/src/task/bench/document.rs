//! Renders the tables of `docs/benchmarks.md`.
//!
//! The prose of that document is written by hand. Each benchmark has a section in it, between the
//! lines `<!-- begin NAME -->` and `<!-- end NAME -->`, and only those sections are replaced.

use anyhow::{Context, Result};
use shardlab_bench_report::{Measurement, Peer, Report, Target};

use super::benchmark_names;
use super::results::{Results, Run};

/// Returns `document` with the tables of `results`.
pub(super) fn render(document: &str, results: &Results) -> Result<String> {
    let mut document = document.to_owned();
    for name in benchmark_names() {
        let content = match results.runs.get(&name) {
            Some(run) => section(&name, run),
            None => format!("*Not measured yet. Run `cargo xtask bench {name}`.*"),
        };
        document = replace_section(&document, &name, &content)?;
    }
    Ok(document)
}

fn replace_section(document: &str, name: &str, content: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- begin {name} -->"), format!("<!-- end {name} -->"));
    let (before, rest) = document.split_once(&begin).with_context(|| format!("no `{begin}`"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("no `{end}`"))?;
    Ok(format!("{before}{begin}\n\n{content}\n\n{end}{after}"))
}

fn section(name: &str, run: &Run) -> String {
    let measurements: Vec<&Measurement> = run.measurements().collect();
    let mut paragraphs = Vec::new();
    if !measurements.is_empty() {
        paragraphs.push(table(&measurements));
    }
    for report in &run.reports {
        if let Report::Skipped(sentence) = report {
            paragraphs.push(format!("**Skipped:** {sentence}"));
        }
    }
    paragraphs.push(provenance(name, run));
    paragraphs.join("\n\n")
}

/// Says how, when and where a table was measured.
fn provenance(name: &str, run: &Run) -> String {
    let environment = &run.environment;
    let changes =
        if environment.has_uncommitted_changes { " **with uncommitted changes**" } else { "" };
    let browser = run.browser.as_ref().map_or_default(|name| format!(", {name}"));
    let warning = environment.load_warning().map(|text| format!("\n**{text}**"));
    format!(
        "<sub>`cargo xtask bench {name}` on {}, at revision {}{changes}.\n{}{browser}.{}</sub>",
        environment.date,
        environment.revision,
        environment.machine,
        warning.unwrap_or_default()
    )
}

/// A column of a table. A column whose cells are all empty is left out.
struct Column {
    heading: &'static str,
    is_numeric: bool,
    cell: fn(&Measurement) -> Option<String>,
}

const COLUMNS: [Column; 6] = [
    Column { heading: "Measurement", is_numeric: false, cell: |row| Some(row.name.clone()) },
    Column { heading: "Shardlab", is_numeric: true, cell: |row| Some(our_result(row)) },
    Column { heading: "Compared with", is_numeric: false, cell: peer_of },
    Column { heading: "Its result", is_numeric: true, cell: peer_result },
    Column { heading: "Ratio", is_numeric: true, cell: |row| row.ratio().map(format_number) },
    Column { heading: "Target", is_numeric: false, cell: target },
];

fn table(rows: &[&Measurement]) -> String {
    let is_used = |column: &&Column| rows.iter().any(|row| (column.cell)(row).is_some());
    let columns: Vec<&Column> = COLUMNS.iter().filter(is_used).collect();
    let line = |cell: &dyn Fn(&Column) -> String| {
        let cells: Vec<String> = columns.iter().map(|column| cell(column)).collect();
        format!("| {} |", cells.join(" | "))
    };
    let mut lines = vec![
        line(&|column| column.heading.to_owned()),
        line(&|column| if column.is_numeric { "---:" } else { "---" }.to_owned()),
    ];
    lines.extend(rows.iter().map(|row| line(&|column| (column.cell)(row).unwrap_or_default())));
    lines.join("\n")
}

/// A report as one line for the terminal.
pub(super) fn console_line(report: &Report) -> String {
    let row = match report {
        Report::Measured(row) => row,
        Report::Skipped(sentence) => return format!("Skipped: {sentence}"),
    };
    let [name, ours, peer, theirs, ratio, target] =
        COLUMNS.map(|column| (column.cell)(row).unwrap_or_default());
    let line = format!("{name:<52} {ours:>12}  {peer:<18} {theirs:>10} {ratio:>6}  {target}");
    line.trim_end().to_owned()
}

fn our_result(row: &Measurement) -> String {
    with_unit(row.value, &row.unit)
}

fn peer_of(row: &Measurement) -> Option<String> {
    Some(describe_peer(&row.comparison.as_ref()?.peer))
}

fn peer_result(row: &Measurement) -> Option<String> {
    Some(with_unit(row.comparison.as_ref()?.value, &row.unit))
}

fn target(row: &Measurement) -> Option<String> {
    let bound = match row.target? {
        Target::AtMost(limit) => format!("≤ {}", with_unit(limit, &row.unit)),
        Target::AtLeast(limit) => format!("≥ {}", with_unit(limit, &row.unit)),
        Target::RatioAtMost(limit) => format!("ratio ≤ {}", format_number(limit)),
    };
    Some(if row.misses_target() { format!("{bound}, **missed**") } else { bound })
}

pub(super) fn describe_peer(Peer { name, version }: &Peer) -> String {
    version.as_ref().map_or_else(|| name.clone(), |version| format!("{name} {version}"))
}

fn with_unit(value: f64, unit: &str) -> String {
    format!("{} {unit}", format_number(value)).trim_end().to_owned()
}

/// Rounds to three significant digits, but keeps all the digits before the point.
pub(super) fn format_number(value: f64) -> String {
    let magnitude = if value == 0.0 { 0.0 } else { value.abs().log10().floor() };
    let decimals = (2.0 - magnitude).max(0.0) as usize;
    let text = format!("{value:.decimals$}");
    if decimals == 0 { text } else { text.trim_end_matches('0').trim_end_matches('.').to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_three_significant_digits() {
        let formatted = [0.0, 0.012_345, 0.5, 9.999, 12.34, 100.0, 150_252.4].map(format_number);
        assert_eq!(formatted, ["0", "0.0123", "0.5", "10", "12.3", "100", "150252"]);
    }

    #[test]
    fn only_the_marked_section_is_replaced() -> Result<()> {
        let document = "Before\n<!-- begin tpcc -->\nOld\n<!-- end tpcc -->\nAfter\n";
        let expected = "Before\n<!-- begin tpcc -->\n\nNew\n\n<!-- end tpcc -->\nAfter\n";
        assert_eq!(replace_section(document, "tpcc", "New")?, expected);
        assert!(replace_section(document, "tpcc-load", "New").is_err());
        Ok(())
    }

    #[test]
    fn a_section_admits_misses_skips_and_doubtful_circumstances() {
        let lookup = Measurement::new("Lookup", 3.0, "µs")
            .against(&Peer::project("SQLite", "3.0"), 4.0)
            .ratio_at_most(0.5);
        let skipped = Report::Skipped("DuckDB is missing.".to_owned());
        let mut results = Results::example(vec![Report::Measured(lookup), skipped]);
        let run = results.runs.get_mut("sql").expect("the example has this run");
        run.environment.has_uncommitted_changes = true;
        run.environment.load_average = 2.0;
        let expected = "\
| Measurement | Shardlab | Compared with | Its result | Ratio | Target |
| --- | ---: | --- | ---: | ---: | --- |
| Lookup | 3 µs | SQLite 3.0 | 4 µs | 0.75 | ratio ≤ 0.5, **missed** |

**Skipped:** DuckDB is missing.

<sub>`cargo xtask bench sql` on 2001-02-03, at revision 0123456789 **with uncommitted changes**.
A processor.
**The machine was not quiet: its load average was 2.0.**</sub>";
        assert_eq!(section("sql", run), expected);
    }

    #[test]
    fn a_table_has_no_empty_columns() {
        let expected = "| Measurement | Shardlab |\n| --- | ---: |\n| Memory | 5 MB |";
        assert_eq!(table(&[&Measurement::new("Memory", 5.0, "MB")]), expected);
    }
}
