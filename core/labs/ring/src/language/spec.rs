//! Parses the failure detector's options, such as `suspect after 400ms, rebuild never`.
//!
//! `build` tries these first for each option of a cluster statement, and passes the result to the
//! controller. The runtime parses the options of the placement strategy.

use crate::system::controller::ControllerConfig;
use crate::system::map::SharedClusterMap;
use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};

/// The options of a cluster that are specific to this lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub heartbeat_interval: Duration,
    /// The silence after which the controller suspects a member.
    pub suspect_after: Duration,
    /// Downtime after which a node's data is re-replicated; `None` means never.
    pub rebuild_after: Option<Duration>,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            heartbeat_interval: Duration::millis(100),
            suspect_after: Duration::millis(400),
            rebuild_after: Some(Duration::seconds(3)),
        }
    }
}

impl Spec {
    /// Returns false, consuming nothing, if the next token is not one of these options.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        match reader.peek_text() {
            "suspect" => {
                reader.next_token();
                reader.accept("after");
                self.suspect_after = reader.duration("a failure detection timeout")?;
            }
            "rebuild" => {
                reader.next_token();
                self.rebuild_after = if reader.accept("never") {
                    None
                } else {
                    reader.accept("after");
                    Some(reader.duration("a delay before re-replication")?)
                };
            }
            // `beat` is a legacy alias.
            "heartbeat" | "beat" => {
                reader.next_token();
                self.heartbeat_interval = reader.duration("a heartbeat interval")?;
                if self.heartbeat_interval < Duration::millis(1) {
                    return reader.expected("a heartbeat interval of at least 1ms");
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    #[must_use]
    pub fn controller_config(&self, cluster_map: SharedClusterMap) -> ControllerConfig {
        let Self { heartbeat_interval, suspect_after, rebuild_after } = *self;
        ControllerConfig {
            cluster_map,
            heartbeat_interval,
            suspect_after,
            rebuild_after,
            is_volatile: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterMap;
    use alloc::rc::Rc;
    use alloc::vec::Vec;
    use shardlab_placement::Strategy;

    #[test]
    fn parses_own_options_and_leaves_others() {
        let lines = shardlab_base::text::token::tokenize(
            "suspect after 2s, rebuild never, heartbeat 5ms, scans",
        );
        let mut diagnostics = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        let mut spec = Spec::default();
        while matches!(spec.parse_option(&mut reader), Ok(true)) && reader.accept(",") {}
        assert_eq!(reader.peek_text(), "scans");
        assert!(matches!(spec.parse_option(&mut reader), Ok(false)));
        let config = spec.controller_config(SharedClusterMap::new(ClusterMap::empty(
            &Rc::new(Strategy::Modulo),
            /* replicas */ 1,
        )));
        assert_eq!(
            (config.heartbeat_interval, config.suspect_after),
            (Duration::millis(5), Duration::seconds(2))
        );
        assert_eq!(config.rebuild_after, None);
        let lines = shardlab_base::text::token::tokenize("heartbeat 0ms");
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        assert!(spec.parse_option(&mut reader).is_err());
    }
}
