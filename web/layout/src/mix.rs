//! Preset fault combinations for the nemesis.

#[derive(Debug)]
pub struct FaultMix {
    pub name: &'static str,
    /// Scenario keywords, separated by spaces.
    pub faults: &'static str,
    pub description: &'static str,
    pub replicated_only: bool,
    /// Appended for replicated stores; includes the leading space.
    pub extra_faults: &'static str,
}

pub const FAULT_MIXES: [FaultMix; 8] = [
    FaultMix {
        name: "Crashes",
        faults: "crash pause",
        description: "Nodes fall and come back, or stand still for a while: is what was acknowledged still there?",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Cuts",
        faults: "cut one-way",
        description: "The network falls apart, both ways or one way only: do two sides ever disagree?",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Slow and lossy wires",
        faults: "slow lose duplicate reorder",
        description: "Messages come late, twice, in another order or never: is each applied once?",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Disks",
        faults: "wipe corrupt tear lie full crash",
        description: "Disks are emptied, damaged, torn, full and lie, never more than can be borne: is anything acknowledged lost?",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Clocks",
        faults: "skew jump pause",
        description: "Wall clocks are set and nodes stand still: does anything trust the time too much?",
        replicated_only: false,
        extra_faults: "",
    },
    FaultMix {
        name: "Members and transfers",
        faults: "members transfer campaign snapshot join leave crash",
        description: "Members come and go, leaders hand over, logs give way to snapshots while nodes fall.",
        replicated_only: true,
        extra_faults: "",
    },
    FaultMix {
        name: "Everything",
        faults: "crash pause cut one-way lose duplicate reorder slow skew",
        description: "All of it at once, drawn by the seed.",
        replicated_only: false,
        extra_faults: " transfer members snapshot",
    },
    FaultMix {
        name: "A mix by the seed",
        faults: "mix",
        description: "Each seed draws some of all troubles that there are: the days differ most.",
        replicated_only: false,
        extra_faults: "",
    },
];

#[must_use]
pub fn fault_keywords(mix: &FaultMix, replicated: bool) -> String {
    let extra_faults = if replicated { mix.extra_faults } else { "" };
    format!("{}{extra_faults}", mix.faults)
}
