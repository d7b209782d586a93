//! Preset fault combinations for the nemesis, which injects random faults into a run.

#[derive(Debug)]
pub struct FaultMix {
    pub name: &'static str,
    /// Scenario keywords, separated by spaces.
    pub faults: &'static str,
    pub description: &'static str,
    pub replicated_only: bool,
    /// Appended if the cluster has a consensus group; includes the leading space.
    pub extra_faults: &'static str,
}

pub const FAULT_MIXES: [FaultMix; 8] = [
    FaultMix {
        name: "Crashes",
        faults: "crash pause",
        description: "Nodes crash and restart, or pause. Tests that acknowledged writes survive.",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Partitions",
        faults: "partition one-way",
        description: "Two-way and one-way network partitions. Tests that the sides never diverge.",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Slow and lossy network",
        faults: "slow lose duplicate reorder",
        description: "Messages are delayed, duplicated, reordered or dropped. Tests that each \
         operation is applied once.",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Disks",
        faults: "wipe corrupt tear lie full crash",
        description: "Wiped, corrupted and full disks, torn writes and ignored fsyncs, within \
         the cluster's fault tolerance. Tests durability.",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Clocks",
        faults: "skew jump pause",
        description: "Clocks skew and jump, and nodes pause. Tests for unsafe timing assumptions.",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Membership and leadership",
        faults: "members transfer campaign snapshot join leave crash",
        description: "Membership changes, leadership transfers and log compaction while nodes crash.",
        replicated_only: true,
        extra_faults: "",
    },
    FaultMix {
        name: "Everything",
        faults: "crash pause partition one-way lose duplicate reorder slow skew",
        description: "Node, network and clock faults combined, chosen at random from the seed.",
        replicated_only: false,
        extra_faults: " transfer members snapshot",
    },
    FaultMix {
        name: "Random mix per seed",
        faults: "mix",
        description: "Each seed enables a random subset of all fault types (swarm testing), for \
         the most varied runs.",
        replicated_only: false,
        extra_faults: "",
    },
];

#[must_use]
pub fn fault_keywords(mix: &FaultMix, replicated: bool) -> String {
    let extra_faults = if replicated { mix.extra_faults } else { "" };
    format!("{}{extra_faults}", mix.faults)
}
