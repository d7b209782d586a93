//! Protocol-independent classes of messages. Each lab assigns a class to its messages, so that the
//! page can draw them without knowing the protocol.

/// The purpose of a message; determines its shape in the UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub enum MessageClass {
    /// A client request.
    Request,
    /// The response to a request.
    Response,
    /// Replication traffic.
    Data,
    /// Control traffic: placement or membership.
    Control,
    /// A vote request.
    Election,
    /// A positive response, such as a granted vote.
    Accept,
    /// A negative response, such as a denied vote.
    Reject,
    /// A large piece of state, such as a snapshot.
    Bulk,
    /// A periodic sign of life.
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

    /// The CSS class that selects the message's shape; see `static/style/stage.css`.
    #[must_use]
    pub fn css_class(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Response => "response",
            Self::Data => "data",
            Self::Control => "control",
            Self::Election => "election",
            Self::Accept => "yes",
            Self::Reject => "no",
            Self::Bulk => "block",
            Self::Heartbeat => "heartbeat",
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
