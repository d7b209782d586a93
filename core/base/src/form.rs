//! Protocol-independent message classes for visualization.

/// The purpose of a message; determines its shape in the UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum Form {
    /// A client request.
    Ask,
    /// A response.
    Tell,
    /// Replication traffic.
    Data,
    /// Control traffic: placement or membership.
    Rule,
    /// A vote request.
    Stand,
    /// A vote.
    Yes,
    /// A refusal.
    No,
    /// A large piece of state, such as a snapshot.
    Block,
    /// A heartbeat.
    Pulse,
    /// Confirms that something was received.
    Ack,
}

impl Form {
    pub const ALL: [Self; 10] = [
        Self::Ask,
        Self::Tell,
        Self::Data,
        Self::Rule,
        Self::Stand,
        Self::Yes,
        Self::No,
        Self::Block,
        Self::Pulse,
        Self::Ack,
    ];

    /// Name used in CSS and reports.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Ask => "ask",
            Self::Tell => "tell",
            Self::Data => "data",
            Self::Rule => "rule",
            Self::Stand => "stand",
            Self::Yes => "yes",
            Self::No => "no",
            Self::Block => "block",
            Self::Pulse => "pulse",
            Self::Ack => "ack",
        }
    }

    /// The representative class in the four-color palette.
    #[must_use]
    pub fn ink(self) -> Self {
        match self {
            Self::Data | Self::Block => Self::Data,
            Self::Tell | Self::Yes | Self::Ack => Self::Tell,
            Self::Rule | Self::Stand | Self::No | Self::Pulse => Self::Rule,
            Self::Ask => Self::Ask,
        }
    }
}
