//! The text and tables that the page and the CLI show for a plan.

use crate::format::{bytes, dollars, percent, rate};
use crate::{Demand, Plan, Remedy, Resource, Sizing};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::pluralize;

/// The first cell of each row names it.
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

    #[must_use]
    pub fn explanation(&self) -> String {
        let Self { sizing, inputs, .. } = self;
        let caveat = match sizing.design {
            it if it.shards > 1 => " Each request is assumed to need only one shard.",
            it if it.has_cache => " Reads can be stale, and a cold cache exceeds the limit.",
            it if it.follower_reads => " Reads from followers can be stale.",
            _ => "",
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
                row("Average writes", |it| rate(it.average_writes)),
                row("Peak writes", |it| rate(it.peak_writes)),
                row("Peak reads", |it| rate(it.peak_reads)),
                row("New data per month", |it| bytes(it.monthly_bytes)),
                row("One copy, with overhead", |it| bytes(it.stored_bytes)),
            ],
        }
    }

    #[must_use]
    pub fn alternatives_table(&self) -> Table {
        let row = |(remedy, it): &(Remedy, Sizing)| {
            let verdict = match it.fits(&self.inputs) {
                true if *remedy == self.remedy => "yes, chosen",
                true => "yes",
                false => "no",
            };
            let [cpu, disk, memory] = [it.cpu(), it.disk, it.memory].map(percent);
            vec![it.changes(), verdict.into(), cpu, disk, memory, dollars(it.monthly_cost)]
        };
        let header = ["Options, simplest first", "Fits", "CPU", "Disk", "Memory", "Per month"];
        Table {
            header: header.map(String::from).into(),
            rows: self.alternatives.iter().map(row).collect(),
        }
    }
}
