//! The display mode of the stage (the page's main drawing area), and its URL encoding.

use shardlab_runtime::session::Session;

use crate::lab::Labs;

/// The view of the run that the stage shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StageMode {
    /// Diagram of the clusters' nodes.
    #[default]
    Nodes,
    /// The costs and paths of SQL statements.
    Statements,
    /// The lab's picture of individual rows, keys or entries.
    Closeup,
    /// The work that reaches each machine, beside charts of throughput and latency.
    Load,
    /// Space-time diagram.
    Messages,
    /// Client operation history.
    History,
    /// Metrics and charts.
    Results,
}

impl StageMode {
    #[must_use]
    pub fn encode(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Statements => "statements",
            Self::Closeup => "closeup",
            Self::Load => "load",
            Self::Messages => "messages",
            Self::History => "history",
            Self::Results => "results",
        }
    }

    #[must_use]
    pub fn decode(name: &str) -> Option<Self> {
        let all = [
            Self::Nodes,
            Self::Statements,
            Self::Closeup,
            Self::Load,
            Self::Messages,
            Self::History,
            Self::Results,
        ];
        all.into_iter().find(|mode| mode.encode() == name)
    }

    /// The mode after toggling `self`: `self`, or the default `Nodes` if it is already `current`.
    #[must_use]
    pub fn toggled(self, current: Self) -> Self {
        if self == current { Self::Nodes } else { self }
    }

    /// Whether the scenario names the statements view as its evidence.
    #[must_use]
    pub fn is_about_statements(session: &Session) -> bool {
        session.scenario().evidence.view.as_deref() == Some(Self::Statements.encode())
    }

    /// Scenarios that compare alternatives open on their results. An endless run has no final
    /// results and is there to be watched, so it opens on its nodes.
    #[must_use]
    pub fn default_for(labs: &Labs, session: &Session) -> Self {
        let statements = labs.statements_view(session);
        if (session.is_comparison() || is_design(session)) && !session.is_endless() {
            Self::Results
        } else if statements
            .is_some_and(|view| Self::is_about_statements(session) || (view.opens_first)(session))
        {
            Self::Statements
        } else {
            Self::Nodes
        }
    }
}

/// Whether the scenario compares a failing design with its alternatives.
#[must_use]
pub fn is_design(session: &Session) -> bool {
    session.scenario().tags.iter().any(|tag| tag == "design")
}
