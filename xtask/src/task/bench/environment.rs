//! Describes when and where benchmarks run, so that a reader can judge their results.

use std::env::consts::{ARCH, OS};
use std::fs;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use xtask::shell::{command, stdout};

use super::{CHART_PATH, DOCUMENT_PATH, RESULTS_PATH};

/// At this load average, other work occupies a whole core. It then competes for caches and memory
/// bandwidth, which inflates even CPU times.
const BUSY_LOAD_AVERAGE: f64 = 1.0;

/// The circumstances of one `cargo xtask bench`.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Environment {
    pub(super) date: String,
    pub(super) revision: String,
    pub(super) has_uncommitted_changes: bool,
    /// The processor, the memory, the operating system and the compiler.
    pub(super) machine: String,
    /// The mean over the minute before the command started.
    pub(super) load_average: f64,
}

impl Environment {
    pub(super) fn inspect() -> Result<Self> {
        // The benchmarks' own output does not change the code that they measure.
        let excluded = [DOCUMENT_PATH, RESULTS_PATH, CHART_PATH].map(|path| format!(":!{path}"));
        let changes = stdout(command("git").args(["status", "--porcelain", "--"]).args(excluded))?;
        Ok(Self {
            date: stdout(command("date").args(["-u", "+%Y-%m-%d"]))?,
            revision: stdout(command("git").args(["rev-parse", "--short=10", "HEAD"]))?,
            has_uncommitted_changes: !changes.is_empty(),
            machine: describe_machine()?,
            load_average: load_average().context("cannot read the load average")?,
        })
    }

    /// A sentence that says so if the machine was busy with other work.
    pub(super) fn load_warning(&self) -> Option<String> {
        let load = self.load_average;
        (load >= BUSY_LOAD_AVERAGE)
            .then(|| format!("The machine was not quiet: its load average was {load:.1}."))
    }
}

fn describe_machine() -> Result<String> {
    let processor = proc_field("cpuinfo", "model name")
        .or_else(|| sysctl("machdep.cpu.brand_string"))
        .unwrap_or_else(|| "An unknown processor".to_owned());
    let cores = std::thread::available_parallelism()?;
    let gigabytes = memory_bytes().context("cannot read the size of the memory")? / 1e9;
    let compiler = stdout(command("rustc").arg("--version"))?;
    let rust = compiler.split(' ').nth(1).context("rustc printed no version")?;
    Ok(format!("{processor}, {cores} cores, {gigabytes:.0} GB, {OS} on {ARCH}, Rust {rust}"))
}

fn memory_bytes() -> Option<f64> {
    match proc_field("meminfo", "MemTotal") {
        Some(kibibytes) => Some(first_number(&kibibytes)? * 1024.0),
        None => first_number(&sysctl("hw.memsize")?),
    }
}

fn load_average() -> Option<f64> {
    first_number(&fs::read_to_string("/proc/loadavg").ok().or_else(|| sysctl("vm.loadavg"))?)
}

fn first_number(text: &str) -> Option<f64> {
    text.split_whitespace().find_map(|word| word.parse().ok())
}

/// On Linux, the value in a line `name: value` of a file in `/proc`.
fn proc_field(file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{file}")).ok()?;
    let (_, value) = text.lines().find(|line| line.starts_with(name))?.split_once(':')?;
    Some(value.trim().to_owned())
}

/// On macOS, the value of a kernel variable.
fn sysctl(name: &str) -> Option<String> {
    stdout(command("sysctl").args(["-n", name])).ok()
}
