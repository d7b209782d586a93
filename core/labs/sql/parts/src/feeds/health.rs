//! Tells a standby's monitor whether the copy was still following its source.
//!
//! A promotion normally loses about one polling interval of writes, but a standby that has stopped
//! loses all writes since then. The cursor cannot show the difference, because it also stands still
//! while the source is idle. The worker therefore reports after each batch and each fetch.
//!
//! For example, if the last report came at 1 s, and the source answered probes until 3 s, the
//! promotion raises an alert that the copy had stopped 2 s earlier.

use crate::Payload;
use alloc::format;
use alloc::string::String;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};

/// A pipeline's report on its latest attempt.
#[derive(Clone, Debug)]
pub(super) enum Health {
    /// A batch has committed, or a fetch has found nothing to apply.
    Following,
    /// The attempt has ended with this error, which a retry cannot fix.
    Blocked(String),
}

impl Payload for Health {
    fn kind(&self) -> &'static str {
        "standby-health"
    }

    fn describe(&self) -> String {
        match self {
            Self::Following => "the standby is copying".into(),
            Self::Blocked(_) => "the standby has stopped copying".into(),
        }
    }
}

/// The latest report that the monitor has received.
#[derive(Clone, Debug)]
pub(super) struct HealthReport {
    pub(super) health: Health,
    pub(super) received_at: Time,
}

impl HealthReport {
    /// Describes how the copy had stopped, if it had by the time the source was last seen. A worker
    /// that follows the source is silent for at most `patience`.
    pub(super) fn stoppage(&self, source_seen_at: Time, patience: Duration) -> Option<String> {
        match &self.health {
            Health::Blocked(error) => Some(format!("it had stopped copying: {error}")),
            Health::Following if self.received_at + patience < source_seen_at => {
                let silence = Number::time(source_seen_at.since(self.received_at).0).format();
                Some(format!("it had stopped copying {silence} before its source was lost"))
            }
            Health::Following => None,
        }
    }
}
