//! Prints a `Verification` for the terminal: the rows per shard, the routes, the statements that
//! need attention, the report's figures, and a summary.

use super::{Calls, FigureCheck, KeyUpdate, StatementCheck, TableCheck, Unit, Verification};
use shardlab_advisor::export::{quote, report::percent};
use shardlab_advisor::model::Route;
use shardlab_base::number::pluralize;
use std::fmt::{Display, Formatter, Result};

const SQL_WIDTH: usize = 76;
/// A longer cell overflows its column. Padding every row to match it would multiply the output, and
/// `format!` panics on a width above 65,535.
const MAX_COLUMN_WIDTH: usize = 1_000;

impl Display for Verification {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        writeln!(out, "{}\n\nRows per shard", self.engine)?;
        let header = ["", "table", "placement", "predicted", "observed", "key update"];
        write_table(out, header, self.tables.iter().map(table_row))?;
        writeln!(out, "\nRoutes, with the mean number of shards")?;
        let header = ["", "calls", "report", "observed", "statement"];
        let compared = self.statements.iter().filter(|check| check.compared() > 0);
        write_table(out, header, compared.map(statement_row))?;
        self.write_list(out, "Differences", |check| reason(&check.different))?;
        self.write_list(out, "Exceptions", exceptions)?;
        self.write_list(out, "Not compared", not_compared)?;
        writeln!(out, "\nFigures")?;
        let header =
            ["", "figure", "report", "coverage", "expected there", "observed", "tolerance"];
        write_table(out, header, self.figures.iter().map(figure_row))?;
        writeln!(out)?;
        for note in &self.notes {
            writeln!(out, "{}", single_line(note))?;
        }
        self.write_summary(out)
    }
}

impl Verification {
    /// Lists the statements for which `remark` has something to say. An empty list gets no title.
    fn write_list(
        &self,
        out: &mut Formatter<'_>,
        title: &str,
        remark: fn(&StatementCheck) -> Option<String>,
    ) -> Result {
        if self.statements.iter().any(|check| remark(check).is_some()) {
            writeln!(out, "\n{title}")?;
        }
        for check in &self.statements {
            if let Some(text) = remark(check) {
                writeln!(out, "  {}\n    {}", abbreviate(&check.sql), single_line(&text))?;
            }
        }
        Ok(())
    }

    fn write_summary(&self, out: &mut Formatter<'_>) -> Result {
        writeln!(
            out,
            "Calls: {} compared, {} different, {} with an exception, {} not compared.",
            self.total(StatementCheck::compared),
            self.total(|check| check.different.calls),
            self.total(|check| check.exceptions.values().sum()),
            self.total(|check| check.not_compared.calls),
        )?;
        let coverage = percent(self.coverage);
        writeln!(out, "The compared statements have {coverage} of the understood calls.")?;
        if !self.passed {
            return write!(out, "FAILED: {}.", self.failures.join("; "));
        }
        let is_undecided = self.figures.iter().any(FigureCheck::is_undecided);
        let figures =
            if is_undecided { "the figures that could be decided" } else { "the figures" };
        write!(out, "Passed: the rows per shard, the routes and {figures} are as reported.")?;
        if self.statements.iter().any(|check| check.observed_routes.contains_key(&Route::Refused)) {
            write!(out, " Change the refused statements before migrating.")?;
        }
        Ok(())
    }
}

fn table_row(check: &TableCheck) -> [String; 6] {
    let counts = |rows: &[u64]| rows.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    let design = &check.design;
    let key_update = check.key_update.map_or("", |update| match update {
        KeyUpdate::Refused => "refused",
        KeyUpdate::Moved => "moves rows",
        KeyUpdate::Stranded => "STRANDS ROWS",
        KeyUpdate::NotProbed => "not probed",
    });
    [
        mark(check.predicted_rows == check.observed_rows),
        single_line(&design.table),
        single_line(&format!("{} {}", design.placement.keyword(), design.key.join(", "))),
        counts(&check.predicted_rows),
        counts(&check.observed_rows),
        key_update.into(),
    ]
}

fn statement_row(check: &StatementCheck) -> [String; 5] {
    let with_shards = |routes: String, shards: Option<f64>| match shards {
        Some(mean) => format!("{routes} ({mean:.2})"),
        None => routes,
    };
    let reported_route = check.reported_route.map_or("", Route::keyword);
    let is_refused = check.reported_route == Some(Route::Refused);
    let observed_routes: Vec<_> =
        check.observed_routes.keys().map(|route| route.keyword()).collect();
    [
        mark(check.different.calls == 0),
        check.compared().to_string(),
        with_shards(reported_route.into(), (!is_refused).then_some(check.reported_shards)),
        with_shards(observed_routes.join(", "), check.mean_observed_shards()),
        abbreviate(&check.sql),
    ]
}

fn figure_row(figure: &FigureCheck) -> [String; 7] {
    let format = |value: f64| match figure.unit {
        Unit::Share => percent(value),
        Unit::Shards => format!("{value:.2}"),
    };
    [
        if figure.is_undecided() { "undecided".into() } else { mark(!figure.differs()) },
        figure.name.into(),
        format(figure.reported),
        percent(figure.coverage),
        format(figure.expected),
        format(figure.observed),
        format!("± {}", format(figure.tolerance)),
    ]
}

fn reason(Calls { calls, first_reason }: &Calls) -> Option<String> {
    let subject = if *calls == 1 { "call" } else { "calls, the first" };
    Some(format!("{calls} {subject}: {}", first_reason.as_ref()?))
}

fn exceptions(check: &StatementCheck) -> Option<String> {
    let counts = check.exceptions.iter();
    let remarks: Vec<String> = counts
        .map(|(exception, calls)| {
            format!("{}: {}", pluralize(*calls, "call"), exception.description())
        })
        .collect();
    (!remarks.is_empty()).then(|| remarks.join("; "))
}

fn not_compared(check: &StatementCheck) -> Option<String> {
    if check.reported_route.is_none() {
        Some("the analysis does not understand this statement".into())
    } else if check.is_sampled() {
        reason(&check.not_compared)
    } else {
        Some("the sample has no call of this statement".into())
    }
}

fn mark(agrees: bool) -> String {
    if agrees { "agrees" } else { "DIFFERS" }.into()
}

/// Also removes control characters, which the input could use to command the terminal.
fn single_line(text: &str) -> String {
    quote::single_line(text).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Cuts out the middle of a long statement. The end stays, since its filters decide the routing.
fn abbreviate(sql: &str) -> String {
    let mut chars: Vec<char> = single_line(sql).chars().collect();
    if chars.len() > SQL_WIDTH {
        let head_end = SQL_WIDTH / 3;
        let tail_start = chars.len() - SQL_WIDTH * 2 / 3;
        chars.splice(head_end..tail_start, ['…']);
    }
    chars.into_iter().collect()
}

fn write_table<const N: usize>(
    out: &mut Formatter<'_>,
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Result {
    let rows: Vec<_> = std::iter::once(header.map(String::from)).chain(rows).collect();
    let widths: [usize; N] = std::array::from_fn(|column| {
        rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0).min(MAX_COLUMN_WIDTH)
    });
    rows.iter().try_for_each(|row| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("  {cell:width$}"));
        writeln!(out, "{}", cells.collect::<String>().trim_end())
    })
}
