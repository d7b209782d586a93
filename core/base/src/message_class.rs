//! Protocol-independent message classes for visualization.

/// The purpose of a message; determines its shape in the UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum MessageClass {
    /// A client request.
    Request,
    /// A response.
    Response,
    /// Replication traffic.
    Data,
    /// Control traffic: placement or membership.
    Control,
    /// A vote request.
    Election,
    /// A vote.
    Accept,
    /// A refusal.
    Reject,
    /// A large piece of state, such as a snapshot.
    Bulk,
    /// A heartbeat.
    Heartbeat,
    /// Confirms that something was received.
    Ack,
}

impl MessageClass {
    pub const ALL: [Self; 10] = [
        Self::Request,
        Self::Response,
        Self::Data,
        Self::Control,
        Self::Election,
        Self::Accept,
        Self::Reject,
        Self::Bulk,
        Self::Heartbeat,
        Self::Ack,
    ];

    /// Name used in CSS and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Request => "ask",
            Self::Response => "tell",
            Self::Data => "data",
            Self::Control => "rule",
            Self::Election => "stand",
            Self::Accept => "yes",
            Self::Reject => "no",
            Self::Bulk => "block",
            Self::Heartbeat => "pulse",
            Self::Ack => "ack",
        }
    }

    /// The representative class in the four-color palette.
    #[must_use]
    pub fn color_group(self) -> Self {
        match self {
            Self::Data | Self::Bulk => Self::Data,
            Self::Response | Self::Accept | Self::Ack => Self::Response,
            Self::Control | Self::Election | Self::Reject | Self::Heartbeat => Self::Control,
            Self::Request => Self::Request,
        }
    }
}
