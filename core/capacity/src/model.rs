//! Computes the demand in a month, and the utilization and cost of one design under that demand.
//!
//! The model is the utilization law: a machine's CPU is busy for the arrival rate times the service
//! time. For example, 2,000 writes a second on a machine that can do 5,000 use 40 % of it, and
//! 4,000 reads of a possible 20,000 add 20 %. Disk and memory are the bytes needed over the bytes
//! available.
//!
//! Only the busiest machine matters, which is the leader of the busiest shard. Sharding divides all
//! of its load, whereas replicas divide only the reads. Rates are per second and times are in
//! seconds.

use crate::Inputs;
use serde::Serialize;

pub const SECONDS_PER_MONTH: f64 = 30.0 * 86_400.0;

/// Rounds up, saturating. `f64::ceil` requires `std`.
pub(crate) fn ceil(value: f64) -> u64 {
    (value as u64).saturating_add(u64::from(value % 1.0 > 0.0))
}

/// The factor for an increase by `percent`.
pub(crate) fn one_plus(percent: f64) -> f64 {
    1.0 + percent / 100.0
}

/// The load in one month, and the data at its end.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Demand {
    pub average_writes: f64,
    pub peak_writes: f64,
    pub peak_reads: f64,
    pub monthly_bytes: f64,
    /// One copy, including the storage overhead.
    pub stored_bytes: f64,
}

impl Demand {
    /// Months count from 1.
    pub(crate) fn in_month(month: u32, inputs: &Inputs) -> Self {
        // Growth compounds monthly. `f64::powi` would require `std`.
        let rows_in = |month: u32| {
            (1..month).fold(inputs.monthly_writes, |rows, _| rows * one_plus(inputs.growth_percent))
        };
        let retained_months = (1..=month).rev().take(inputs.retention as usize);
        let retained_rows: f64 = retained_months.map(rows_in).sum();
        let row_bytes = inputs.row_kb * 1e3;
        let average_writes = rows_in(month) / SECONDS_PER_MONTH;
        let peak_writes = average_writes * inputs.peak_factor;
        Self {
            average_writes,
            peak_writes,
            peak_reads: peak_writes * inputs.reads_per_write,
            monthly_bytes: rows_in(month) * row_bytes,
            stored_bytes: (inputs.existing_gb * 1e9 + retained_rows * row_bytes)
                * one_plus(inputs.overhead_percent),
        }
    }
}

/// One way to deploy the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Design {
    pub shards: u32,
    /// Copies of each shard, including the leader.
    pub replicas: u32,
    /// A multiple of the given machine, in capacity and price.
    pub machine_size: u32,
    /// Whether a new index replaces the scans of reads, at a cost in writes and storage.
    pub adds_index: bool,
    /// Whether all replicas serve reads, rather than only the leader.
    pub follower_reads: bool,
    pub has_cache: bool,
}

impl Design {
    /// The factor by which the added index, if any, multiplies write time and storage.
    fn index_factor(&self, inputs: &Inputs) -> f64 {
        if self.adds_index { one_plus(inputs.index_percent) } else { 1.0 }
    }

    /// The CPU time of one read.
    pub(crate) fn read_time(&self, inputs: &Inputs) -> f64 {
        let scan = if self.adds_index { 0.0 } else { inputs.scanned_rows / inputs.scan_rate };
        (1.0 / inputs.machine_reads + scan) / f64::from(self.machine_size)
    }

    /// The CPU time of one write.
    pub(crate) fn write_time(&self, inputs: &Inputs) -> f64 {
        self.index_factor(inputs) / inputs.machine_writes / f64::from(self.machine_size)
    }

    /// The fraction of reads that reach the database.
    pub(crate) fn miss_rate(&self, inputs: &Inputs) -> f64 {
        if self.has_cache { 1.0 - inputs.hit_percent / 100.0 } else { 1.0 }
    }

    /// The utilization and cost of this design under `demand`.
    pub(crate) fn size(self, inputs: &Inputs, demand: &Demand) -> Sizing {
        // The busiest shard's fraction of all requests and data.
        let share = (one_plus(inputs.skew_percent) / f64::from(self.shards)).min(1.0);
        let size = f64::from(self.machine_size);
        // Replicas can share the reads, but each applies every write and stores every row.
        let readers = f64::from(if self.follower_reads { self.replicas } else { 1 });
        let reads = demand.peak_reads * self.miss_rate(inputs) * share / readers;
        let gigabytes = demand.stored_bytes * self.index_factor(inputs) * share / 1e9;
        let cached_reads = if self.has_cache { demand.peak_reads } else { 0.0 };
        let cache_nodes = ceil(cached_reads / inputs.cache_reads / inputs.target());
        let machines = u64::from(self.shards) * u64::from(self.replicas);
        Sizing {
            design: self,
            machines,
            cache_nodes,
            read_cpu: reads * self.read_time(inputs),
            write_cpu: demand.peak_writes * share * self.write_time(inputs),
            disk: gigabytes / (inputs.disk_gb * size),
            memory: gigabytes * inputs.working_set_percent / 100.0 / (inputs.memory_gb * size),
            monthly_cost: machines as f64 * size * inputs.price
                + cache_nodes as f64 * inputs.cache_price,
        }
    }
}

/// The resource that limits a design.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Resource {
    /// CPU, which is spent mostly on reads.
    Reads,
    /// CPU, which is spent mostly on writes.
    Writes,
    Storage,
    /// Memory for the data that is frequently used.
    WorkingSet,
}

/// A design with its cost, and the utilization of its busiest machine as fractions.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Sizing {
    pub design: Design,
    pub machines: u64,
    pub cache_nodes: u64,
    pub read_cpu: f64,
    pub write_cpu: f64,
    pub disk: f64,
    pub memory: f64,
    pub monthly_cost: f64,
}

impl Sizing {
    #[must_use]
    pub fn cpu(&self) -> f64 {
        self.read_cpu + self.write_cpu
    }

    /// The utilization of the bottleneck.
    #[must_use]
    pub fn utilization(&self) -> f64 {
        self.cpu().max(self.disk).max(self.memory)
    }

    #[must_use]
    pub fn bottleneck(&self) -> Resource {
        let utilization = self.utilization();
        if self.disk >= utilization {
            Resource::Storage
        } else if self.memory >= utilization {
            Resource::WorkingSet
        } else if self.read_cpu > self.write_cpu {
            Resource::Reads
        } else {
            Resource::Writes
        }
    }

    pub(crate) fn fits(&self, inputs: &Inputs) -> bool {
        self.utilization() <= inputs.target()
    }
}
