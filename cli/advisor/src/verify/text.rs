//! Prints a `Verification` for the terminal: the rows per shard, the routes, the statements that
//! need attention, the report's figures, and a summary.

use super::{Calls, FigureCheck, KeyUpdate, StatementCheck, TableCheck, Unit, Verification};
use shardlab_advisor::export::{quote, report::percent};
use shardlab_advisor::model::Route;
use shardlab_advisor::simulate::Change;
use shardlab_base::number::pluralize;
use std::fmt::{Display, Formatter, Result};

const CHANGES_TITLE: &str = "Changed before running";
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
        self.write_list(out, CHANGES_TITLE, changes)?;
        self.write_list(out, "Exceptions", exceptions)?;
        self.write_list(out, "Not compared", not_compared)?;
        writeln!(out, "\nFigures")?;
        let header =
            ["", "figure", "report", "coverage", "expected there", "observed", "tolerance"];
        write_table(out, header, self.figures.iter().map(figure_row))?;
        self.write_differing_transaction(out)?;
        self.write_omissions(out)?;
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

    fn write_differing_transaction(&self, out: &mut Formatter<'_>) -> Result {
        let Some(transaction) = &self.differing_transaction else { return Ok(()) };
        writeln!(out, "\nA transaction that differs")?;
        for &template in &transaction.templates {
            writeln!(out, "  {}", abbreviate(&self.statements[template].sql))?;
        }
        writeln!(
            out,
            "    it used {}, and the report gives it a chance of {} to span shards",
            pluralize(transaction.observed_shards, "shard"),
            percent(transaction.expected_probability)
        )
    }

    fn write_omissions(&self, out: &mut Formatter<'_>) -> Result {
        let Some(counts) = self.transactions.as_ref().filter(|counts| !counts.left_out.is_empty())
        else {
            return Ok(());
        };
        writeln!(out, "\nLeft out of the cross-shard transactions")?;
        counts.left_out.iter().try_for_each(|(omission, count)| {
            writeln!(out, "  {count} of {}: {}", counts.total(), omission.description())
        })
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
        write!(out, "Passed: nothing that was compared contradicts the report.")?;
        let mut sentences = self.limits().into_iter().chain(self.advice());
        sentences.try_for_each(|sentence| write!(out, "\n{sentence}"))
    }

    /// Sentences on the figures that a passed run has not confirmed, or has confirmed only in part.
    fn limits(&self) -> Vec<String> {
        let undecided = self.figures.iter().filter(|figure| figure.is_undecided());
        let mut limits: Vec<_> = undecided
            .map(|figure| format!("The figure \"{}\" is undecided, not confirmed.", figure.name))
            .collect();
        if let Some(counts) = &self.transactions
            && !counts.left_out.is_empty()
        {
            limits.push(format!(
                "Only {} of {} could be compared, so the report's share of cross-shard \
                 transactions is not confirmed as a whole.",
                counts.compared,
                pluralize(counts.total(), "transaction")
            ));
        }
        limits
    }

    /// Sentences on the statements that would not work on the target as they are written.
    fn advice(&self) -> Vec<String> {
        let mut advice = Vec::new();
        if self.statements.iter().any(|check| check.observed_routes.contains_key(&Route::Refused)) {
            advice.push("Change the refused statements before migrating.".into());
        }
        let must_change = self.total(|check| (check.must_change && !check.needs_change()).into());
        if must_change > 0 {
            advice.push(format!(
                "{} would fail or behave differently on the target; `shardlab advise` says why.",
                pluralize(must_change, "statement")
            ));
        }
        let changed = self.total(|check| check.needs_change().into());
        if changed > 0 {
            advice.push(format!(
                "{} ran only in a changed form. Before the switch, make the required changes under \
                 \"{CHANGES_TITLE}\" in the application.",
                pluralize(changed, "statement")
            ));
        }
        advice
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
    let agrees = check.different.calls == 0;
    [
        if agrees && (check.must_change || check.needs_change()) {
            "if changed".into()
        } else {
            mark(agrees)
        },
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

fn changes(check: &StatementCheck) -> Option<String> {
    let describe = |change: &Change| {
        let need = if change.is_required() { "required" } else { "for this run only" };
        let description = match change {
            Change::MissingKey => {
                "the shard key was added, without which the row is refused or stored under a NULL \
                 key"
            }
            Change::ConflictTarget => "the shard key was added to the conflict target",
            Change::DefaultKey => "the shard key got a known value in place of its default",
            Change::IgnoredConflict => "ON CONFLICT DO NOTHING was added, as the row may exist",
            Change::DistinctRecursion => "UNION replaced UNION ALL, as the rows may form a cycle",
        };
        format!("{need}: {description}")
    };
    let remarks: Vec<_> = check.changes.iter().map(describe).collect();
    (!remarks.is_empty()).then(|| remarks.join("; "))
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

/// Collapses whitespace, and removes control characters, which could send escape sequences from the
/// user's files to the terminal.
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
