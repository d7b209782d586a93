//! What the stage shows of a run, and how an address writes it.

use shardlab_runtime::session::Session;

/// A way to look at a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StageMode {
    /// The nodes where they stand.
    #[default]
    Nodes,
    /// The messages between them over time.
    Messages,
    /// What the clients saw.
    History,
    /// What was measured, as charts.
    Results,
}

impl StageMode {
    /// As an address writes it.
    #[must_use]
    pub fn write(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Messages => "messages",
            Self::History => "history",
            Self::Results => "results",
        }
    }

    /// What [`Self::write`] wrote; nothing for any other word.
    #[must_use]
    pub fn read(word: &str) -> Option<Self> {
        let all = [Self::Nodes, Self::Messages, Self::History, Self::Results];
        all.into_iter().find(|mode| mode.write() == word)
    }

    /// This, or the nodes again if it is shown already.
    #[must_use]
    pub fn or_back(self, now: Self) -> Self {
        if self == now { Self::Nodes } else { self }
    }

    /// How a run is shown that nobody has asked to see otherwise: as results if it compares things.
    #[must_use]
    pub fn of(session: &Session) -> Self {
        if session.compares() { Self::Results } else { Self::Nodes }
    }
}
