//! Decides when the key-value checkers prune their records of individual operations.
//!
//! A limit per key would bound memory too, but under light traffic it takes hours to reach. The
//! checkers therefore also prune by age. A pass visits every key, so passes are infrequent.

use shardlab_base::Duration;
use shardlab_base::cadence::Cadence;

/// The age below which no record is pruned. It far exceeds ordinary delays and client deadlines.
pub const RETENTION: Duration = Duration::seconds(120);
/// The first pass comes one interval after the first records have reached `RETENTION`.
pub const PRUNING: Cadence =
    Cadence { delay: Duration::seconds(150), interval: Duration::seconds(30) };
