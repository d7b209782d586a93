//! The ways in which a node's disk, CPU and links can differ from those of a healthy node.

use core::fmt;
use serde::{Serialize, Serializer};
use shardlab_base::Duration;

/// An active fault of a node. It is displayed and serialized as a label, such as `slow 10×`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HardwareFault {
    DiskFull,
    DiskFailed,
    /// The disk acknowledges writes before they are durable.
    LyingFsync,
    /// Writes may fail, although the latest one did not.
    DiskErrors,
    /// The CPU time per message, if a peer needs none, so that there is no ratio.
    MessageCost(Duration),
    /// Work takes this percentage of the normal time. Below 100, the machine has been upgraded.
    SlowCpu {
        percent: u64,
    },
    /// Messages take this percentage of the normal time.
    SlowLinks {
        percent: u64,
    },
}

impl fmt::Display for HardwareFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::DiskFull => f.write_str("disk full"),
            Self::DiskFailed => f.write_str("disk failed"),
            Self::LyingFsync => f.write_str("fsync lies"),
            Self::DiskErrors => f.write_str("disk errors"),
            Self::MessageCost(cost) => write!(f, "{cost} per message"),
            Self::SlowCpu { percent } => write_factor(f, "slow", percent),
            Self::SlowLinks { percent } => write_factor(f, "links slow", percent),
        }
    }
}

fn write_factor(f: &mut fmt::Formatter<'_>, label: &str, percent: u64) -> fmt::Result {
    match percent % 100 {
        0 => write!(f, "{label} {}×", percent / 100),
        rest => write!(f, "{label} {}.{rest:02}×", percent / 100),
    }
}

impl Serialize for HardwareFault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
