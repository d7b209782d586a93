//! Strategy-independent options of the `place` statement: `scans of 1%`.
//!
//! `place` computes where a strategy puts each key, without simulating any nodes.

use crate::system::analyzer::AnalyzerConfig;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_placement::Strategy;
use shardlab_placement::job::{InitialNode, InitialPlacement};
use shardlab_placement::keys::KeySet;

/// A range query covers 1 % of the keys unless the scenario says otherwise.
const DEFAULT_SCAN_FRACTION_PPM: u32 = 10_000;

/// The options of a `place` statement, apart from the strategy and its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Fraction of all keys that a range query covers, in millionths.
    pub scan_fraction_ppm: u32,
}

impl Default for Spec {
    fn default() -> Self {
        Self { scan_fraction_ppm: DEFAULT_SCAN_FRACTION_PPM }
    }
}

impl Spec {
    /// Returns false if the next option does not belong to this lab.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        if !reader.accept("scans") {
            return Ok(false);
        }
        reader.accept("of");
        self.scan_fraction_ppm =
            reader.fraction("the fraction of keys covered by a range query")?;
        Ok(true)
    }

    /// Combines these options with the nodes, keys and placement that were precomputed.
    #[must_use]
    pub fn analyzer_config(
        &self,
        strategy: &Strategy,
        nodes: Vec<InitialNode>,
        keys: Rc<KeySet>,
        initial_placement: Rc<InitialPlacement>,
    ) -> AnalyzerConfig {
        let strategy = Rc::new(strategy.clone());
        AnalyzerConfig {
            strategy,
            nodes,
            keys,
            initial_placement,
            scan_fraction_ppm: self.scan_fraction_ppm,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_the_scans_option() {
        let lines = shardlab_base::text::token::tokenize("scans of 5%, suspect after 2s");
        let mut diagnostics = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        let mut spec = Spec::default();
        assert!(matches!(spec.parse_option(&mut reader), Ok(true)));
        assert!(reader.accept(","));
        assert!(matches!(spec.parse_option(&mut reader), Ok(false)));
        assert_eq!(spec, Spec { scan_fraction_ppm: 50_000 });
        let keys = Rc::new(KeySet::default());
        let nodes = Vec::from([InitialNode { name: Rc::from("n1"), weight: 100 }]);
        let initial_placement =
            Rc::new(InitialPlacement::compute(&Strategy::Modulo, &nodes, &keys));
        assert_eq!(
            spec.analyzer_config(&Strategy::Modulo, nodes, keys, initial_placement)
                .scan_fraction_ppm,
            50_000
        );
    }
}
