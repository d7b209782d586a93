//! Tabulates the runs of a scenario with a `vary` statement, for `shardlab run`.
//!
//! The statement `vary rate 50/s 100/s` reruns the scenario once for each value of the parameter.
//! The table has a row for each value, and columns for a few metrics that suit the kind of
//! scenario. The engine calls this a parameter sweep; it is unrelated to `shardlab sweep`, which
//! varies the seed.

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::sweep::{ParameterSweep, SweepPoint};

use crate::terminal::{format_table, printable};

const REQUEST_METRICS: [&str; 4] = ["throughput", "p50", "p99", "failed"];
const TXN_METRICS: [&str; 4] = ["throughput", "p50", "p99", "abort-rate"];
/// Max/mean load, the load's coefficient of variation, and the share of keys moved.
const PLACEMENT_METRICS: [&str; 3] = ["balance", "load-cv", "moved"];
/// The engine simulates in slices so that the web page stays responsive. Any size works here.
const EVENTS_PER_STEP: u32 = 100_000;

/// Returns `None` if the scenario has no `vary` statement.
#[must_use]
pub fn table(file: &str, text: &str) -> Option<String> {
    let session = Session::open_incremental(LABS, text);
    let scenario = session.scenario();
    let parameter = &scenario.vary.as_ref()?.parameter;
    let key_files = super::load::open(file, text).ok()?.files();
    let metrics = metric_columns(&session);
    let mut lines =
        vec![std::iter::once(parameter.clone()).chain(metrics.iter().cloned()).collect()];
    let mut sweep = ParameterSweep::new(LABS, text).with_files(key_files);
    let mut errors = String::new();
    while !sweep.is_done() {
        if let Some(point) = sweep.step(EVENTS_PER_STEP) {
            lines.push(table_row(&point, &metrics));
            if let Some(error) = &point.error {
                errors += &format!("  `{}` is invalid: {error}\n", point.value);
            }
            if let Some(reason) = &point.truncation_reason {
                errors += &format!("  `{}`: {reason}\n", point.value);
            }
        }
    }
    Some(printable(&(format_table(&lines) + &errors)))
}

/// The metrics that suit the scenario. With several clusters, each metric has a column per cluster,
/// such as `p99(a)` and `p99(b)`.
fn metric_columns(session: &Session) -> Vec<String> {
    let scenario = session.scenario();
    // Clusters with a built-in workload, such as bank transfers, run transactions of their own.
    let has_builtin_workload =
        scenario.active_clusters().any(|spec| spec.capabilities().has_builtin_workload());
    let metric_names: &[&str] = if scenario.is_placement_sweep() {
        &PLACEMENT_METRICS
    } else if has_builtin_workload {
        &TXN_METRICS
    } else {
        &REQUEST_METRICS
    };
    // Active clusters are those that hold keys, generate a workload or elect a leader.
    let cluster_names: Vec<&str> =
        scenario.active_clusters().map(|spec| spec.name.as_str()).collect();
    if cluster_names.len() == 1 {
        return metric_names.iter().map(|metric| (*metric).to_owned()).collect();
    }
    let mut columns = Vec::new();
    for metric in metric_names {
        columns.extend(cluster_names.iter().map(|cluster| format!("{metric}({cluster})")));
    }
    columns
}

fn table_row(point: &SweepPoint, metrics: &[String]) -> Vec<String> {
    let formatted = |name: &String| {
        let metric = point.metrics.iter().find(|metric| metric.name == *name);
        metric.map_or_else(|| "–".to_owned(), |metric| metric.formatted.clone())
    };
    let suffix = if point.truncation_reason.is_some() { " (truncated)" } else { "" };
    std::iter::once(format!("{}{suffix}", point.value))
        .chain(metrics.iter().map(formatted))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_value_is_reported_instead_of_measured() {
        let text = "end 1s\nring 3 nodes\nnetwork latency 2ms\ntraffic c: 50/s, 100% put\nvary latency 20ms 50\n";
        let table = table("a.lab", text).unwrap_or_default();
        let lines: Vec<&str> = table.lines().collect();
        assert!(lines[1].contains("/s") && !lines[2].contains("/s"), "{table}");
        assert!(lines[3].contains("`50` is invalid"), "{table}");
    }

    #[test]
    fn one_row_per_value_and_columns_per_cluster() {
        let text = "end 1s\nring a: 3 nodes\nring b: 3 nodes\ntraffic c: 50/s, 100% put\nvary rate 50/s 100/s\n";
        let table = table("a.lab", text).unwrap_or_default();
        let lines: Vec<&str> = table.lines().collect();
        assert_eq!(lines.len(), 3, "{table}");
        assert!(lines[0].contains("throughput(a)") && lines[0].contains("p99(b)"), "{table}");
        assert!(
            lines[1].trim_start().starts_with("50/s") && lines[2].trim_start().starts_with("100/s")
        );
        assert_eq!(super::table("a.lab", "ring 3 nodes"), None);
        let placement_table = super::table(
            "a.lab",
            "end 1s\nring 3 nodes, 1 vnodes\nload 100 keys\nvary vnodes 1 4\n",
        );
        assert!(
            placement_table
                .is_some_and(|table| table.contains("load-cv") && !table.contains("p99"))
        );
    }
}
