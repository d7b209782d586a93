//! Preset fault combinations for the nemesis, which injects random faults into a run.

/// A set of fault types that the nemesis panel offers as one choice.
#[derive(Debug)]
pub struct FaultMix {
    pub name: &'static str,
    /// The nemesis's fault keywords, separated by spaces. Among them, `lose` drops messages, `tear`
    /// tears writes in a crash, `lie` acknowledges writes before they are durable, `members`
    /// changes a Raft group's membership, `transfer` moves its leadership and `campaign` forces an
    /// election.
    pub faults: &'static str,
    pub description: &'static str,
    /// The preset can be selected only if the cluster has a consensus group.
    pub requires_consensus: bool,
    /// Appended to `faults` if the cluster has a consensus group; includes the leading space.
    pub consensus_faults: &'static str,
}

/// The presets, in the order in which they are offered.
pub const FAULT_MIXES: [FaultMix; 8] = [
    FaultMix {
        name: "Crashes",
        faults: "crash pause",
        description: "Nodes crash and restart, or pause. Tests that acknowledged writes survive.",
        requires_consensus: false,
        consensus_faults: "",
    },
    FaultMix {
        name: "Partitions",
        faults: "partition one-way",
        description: "Two-way and one-way network partitions. Tests that the sides never diverge.",
        requires_consensus: false,
        consensus_faults: "",
    },
    FaultMix {
        name: "Slow and lossy network",
        faults: "slow lose duplicate reorder",
        description: "Messages are delayed, duplicated, reordered or dropped. Tests that each \
         operation is applied once.",
        requires_consensus: false,
        consensus_faults: "",
    },
    FaultMix {
        name: "Disks",
        faults: "wipe corrupt tear lie full crash",
        description: "Wiped, corrupted and full disks, torn writes and ignored fsyncs, within \
         the cluster's fault tolerance. Tests durability.",
        requires_consensus: false,
        consensus_faults: "",
    },
    FaultMix {
        name: "Clocks",
        faults: "skew jump pause",
        description: "Clocks skew and jump, and nodes pause. Tests for unsafe timing assumptions.",
        requires_consensus: false,
        consensus_faults: "",
    },
    FaultMix {
        name: "Membership and leadership",
        faults: "members transfer campaign snapshot join leave crash",
        description: "Membership changes, leadership transfers and log compaction while nodes crash.",
        requires_consensus: true,
        consensus_faults: "",
    },
    FaultMix {
        name: "Everything",
        faults: "crash pause partition one-way lose duplicate reorder slow skew",
        description: "Node, network and clock faults combined, chosen at random from the seed.",
        requires_consensus: false,
        consensus_faults: " transfer members snapshot",
    },
    FaultMix {
        name: "Random mix per seed",
        faults: "mix",
        description: "Each seed enables a random subset of all fault types (swarm testing), for \
         the most varied runs.",
        requires_consensus: false,
        consensus_faults: "",
    },
];

/// The keywords to write into the scenario's `nemesis` statement for this preset.
#[must_use]
pub fn fault_keywords(mix: &FaultMix, has_consensus_group: bool) -> String {
    let extra_faults = if has_consensus_group { mix.consensus_faults } else { "" };
    format!("{}{extra_faults}", mix.faults)
}
