//! The data file with the latest run of each benchmark.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use shardlab_bench_report::{Measurement, Report};
use xtask::shell;

use super::environment::Environment;

/// The latest run of each benchmark that has been run.
#[derive(Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Results {
    /// The keys are the benchmarks' names on the command line.
    pub(super) runs: BTreeMap<String, Run>,
}

/// One run of one benchmark.
#[derive(Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) environment: Environment,
    /// The browser's name and version, unless the benchmark is native.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) browser: Option<String>,
    pub(super) reports: Vec<Report>,
}

impl Results {
    pub(super) fn read(file: &Path) -> Result<Self> {
        serde_json::from_str(&shell::read(file)?)
            .with_context(|| format!("cannot parse {}", file.display()))
    }

    pub(super) fn write(&self, file: &Path) -> Result<()> {
        shell::write(file, serde_json::to_string_pretty(self)? + "\n")
    }
}

impl Run {
    pub(super) fn measurements(&self) -> impl Iterator<Item = &Measurement> {
        self.reports.iter().filter_map(|report| match report {
            Report::Measured(measurement) => Some(measurement),
            Report::Skipped(_) => None,
        })
    }
}

#[cfg(test)]
impl Results {
    /// Results in which only `sql` has been run.
    pub(super) fn example(reports: Vec<Report>) -> Self {
        let environment = Environment {
            date: "2001-02-03".to_owned(),
            revision: "0123456789".to_owned(),
            has_uncommitted_changes: false,
            machine: "A processor".to_owned(),
            load_average: 0.0,
        };
        Self { runs: [("sql".to_owned(), Run { environment, browser: None, reports })].into() }
    }
}
