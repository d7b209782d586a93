//! Preset fault combinations for the nemesis.

#[derive(Debug)]
pub struct Mix {
    pub name: &'static str,
    /// Scenario keywords, separated by spaces.
    pub words: &'static str,
    pub means: &'static str,
    pub grouped: bool,
    /// Appended for replicated stores; includes the leading space.
    pub more: &'static str,
}

pub const MIXES: [Mix; 8] = [
    Mix {
        name: "Crashes",
        words: "crash pause",
        means: "Nodes fall and come back, or stand still for a while: is what was acknowledged still there?",
        grouped: false,
        more: "",
    },
    Mix {
        name: "Cuts",
        words: "cut one-way",
        means: "The network falls apart, both ways or one way only: do two sides ever disagree?",
        grouped: false,
        more: "",
    },
    Mix {
        name: "Slow and lossy wires",
        words: "slow lose duplicate reorder",
        means: "Messages come late, twice, in another order or never: is each applied once?",
        grouped: false,
        more: "",
    },
    Mix {
        name: "Disks",
        words: "wipe corrupt tear lie full crash",
        means: "Disks are emptied, damaged, torn, full and lie, never more than can be borne: is anything acknowledged lost?",
        grouped: false,
        more: "",
    },
    Mix {
        name: "Clocks",
        words: "skew jump pause",
        means: "Wall clocks are set and nodes stand still: does anything trust the time too much?",
        grouped: false,
        more: "",
    },
    Mix {
        name: "Members and transfers",
        words: "members transfer campaign snapshot join leave crash",
        means: "Members come and go, leaders hand over, logs give way to snapshots while nodes fall.",
        grouped: true,
        more: "",
    },
    Mix {
        name: "Everything",
        words: "crash pause cut one-way lose duplicate reorder slow skew",
        means: "All of it at once, drawn by the seed.",
        grouped: false,
        more: " transfer members snapshot",
    },
    Mix {
        name: "A mix by the seed",
        words: "mix",
        means: "Each seed draws some of all troubles that there are: the days differ most.",
        grouped: false,
        more: "",
    },
];

#[must_use]
pub fn words(mix: &Mix, grouped: bool) -> String {
    let more = if grouped { mix.more } else { "" };
    format!("{}{more}", mix.words)
}
