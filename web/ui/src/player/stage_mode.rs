//! The stage's display mode and its URL encoding.

use shardlab_runtime::session::Session;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StageMode {
    #[default]
    Nodes,
    /// Space-time diagram.
    Messages,
    /// Client operation history.
    History,
    /// Metrics and charts.
    Results,
}

impl StageMode {
    #[must_use]
    pub fn write(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Messages => "messages",
            Self::History => "history",
            Self::Results => "results",
        }
    }

    #[must_use]
    pub fn read(word: &str) -> Option<Self> {
        let all = [Self::Nodes, Self::Messages, Self::History, Self::Results];
        all.into_iter().find(|mode| mode.write() == word)
    }

    /// Returns `self`, or `Nodes` if `self` is already shown.
    #[must_use]
    pub fn or_back(self, now: Self) -> Self {
        if self == now { Self::Nodes } else { self }
    }

    #[must_use]
    pub fn of(session: &Session) -> Self {
        if session.compares() { Self::Results } else { Self::Nodes }
    }
}
