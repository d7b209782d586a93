//! The text and tables that the page and the CLI show for a plan.

use crate::format::{bytes, dollars, percent, rate};
use crate::{Alternative, Demand, Plan, Remedy, Resource, Sizing};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::pluralize;

/// A table of formatted text. The first cell of each row names that row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    pub header: Vec<String>,
    pub rows: Vec<Vec<String>>,
}

impl Resource {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Reads => "read load",
            Self::Writes => "write load",
            Self::Storage => "storage",
            Self::WorkingSet => "memory for the working set",
        }
    }
}

impl Sizing {
    /// The differences from one unsharded database on the given machine.
    pub(crate) fn changes(&self) -> String {
        let design = self.design;
        let changes = [
            (design.adds_index, "an index".into()),
            (design.machine_size > 1, format!("{}× larger machines", design.machine_size)),
            (design.follower_reads, format!("reads on {} replicas", design.replicas)),
            (design.has_cache, pluralize(self.cache_nodes, "cache node")),
            (design.shards > 1, pluralize(design.shards, "shard")),
        ];
        let names: Vec<String> =
            changes.into_iter().filter_map(|(applies, name)| applies.then_some(name)).collect();
        if names.is_empty() { "one database".into() } else { names.join(" + ") }
    }
}

impl Plan {
    /// The recommendation in one line, such as `Use 4 shards`.
    #[must_use]
    pub fn headline(&self) -> String {
        let changes = self.sizing.changes();
        match self.remedy {
            _ if !self.fits() => format!("Not enough: {changes}"),
            Remedy::Manual => format!("Enough: {changes}"),
            Remedy::Shards => format!("Use {changes}"),
            _ => format!("Do not shard: use {changes}"),
        }
    }

    /// A paragraph on the chosen design's bottleneck, size and cost, and its main caveat.
    #[must_use]
    pub fn explanation(&self) -> String {
        let Self { sizing, inputs, .. } = self;
        let caveat = if sizing.design.shards > 1 {
            " Each request is assumed to need only one shard."
        } else if sizing.design.has_cache {
            " Reads can be stale, and a cold cache exceeds the limit."
        } else if sizing.design.follower_reads {
            " Reads from followers can be stale."
        } else {
            ""
        };
        format!(
            "The bottleneck is {}: the busiest machine reaches {} in month {}, against a limit of \
             {}. With {} per shard, the plan takes {} and costs {} a month.{caveat}",
            sizing.bottleneck().name(),
            percent(sizing.utilization()),
            inputs.months,
            percent(inputs.target()),
            pluralize(sizing.design.replicas, "replica"),
            pluralize(sizing.machines, "database machine"),
            dollars(sizing.monthly_cost),
        )
    }

    /// Compares the demand in the first and the last month.
    #[must_use]
    pub fn demand_table(&self) -> Table {
        let row = |name: &str, cell: fn(&Demand) -> String| {
            vec![name.into(), cell(&self.first_month), cell(&self.last_month)]
        };
        Table {
            header: vec![
                "Demand".into(),
                "Month 1".into(),
                format!("Month {}", self.inputs.months),
            ],
            rows: vec![
                row("Average writes", |demand| rate(demand.average_writes)),
                row("Peak writes", |demand| rate(demand.peak_writes)),
                row("Peak reads", |demand| rate(demand.peak_reads)),
                row("New data per month", |demand| bytes(demand.monthly_bytes)),
                row("One copy, with overhead", |demand| bytes(demand.stored_bytes)),
            ],
        }
    }

    /// Lists the utilization and cost of every alternative.
    #[must_use]
    pub fn alternatives_table(&self) -> Table {
        let row = |Alternative { remedy, sizing }: &Alternative| {
            let verdict = if !sizing.fits(&self.inputs) {
                "no"
            } else if *remedy == self.remedy {
                "yes, chosen"
            } else {
                "yes"
            };
            let [cpu, disk, memory] = [sizing.cpu(), sizing.disk, sizing.memory].map(percent);
            vec![sizing.changes(), verdict.into(), cpu, disk, memory, dollars(sizing.monthly_cost)]
        };
        let header = ["Options, simplest first", "Fits", "CPU", "Disk", "Memory", "Per month"];
        Table {
            header: header.map(String::from).into(),
            rows: self.alternatives.iter().map(row).collect(),
        }
    }
}
