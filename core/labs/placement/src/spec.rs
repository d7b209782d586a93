//! Strategy-independent options of the `place` statement: `scans of 1%`.

use super::survey::SurveyConfig;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_placement::Strategy;
use shardlab_placement::keys::KeySet;
use shardlab_placement::placing::Start;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Fraction of all keys that a range query covers, in millionths.
    pub scan: u32,
}

impl Default for Spec {
    fn default() -> Self {
        Self { scan: 10_000 }
    }
}

impl Spec {
    /// Returns false if the next option does not belong to this lab.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        if !reader.accept("scans") {
            return Ok(false);
        }
        reader.accept("of");
        self.scan = reader.share("how much of all keys a range query is about")?;
        Ok(true)
    }

    #[must_use]
    pub fn build(
        &self,
        strategy: &Strategy,
        nodes: Vec<(Rc<str>, u32)>,
        keys: Rc<KeySet>,
        start: Rc<Start>,
    ) -> SurveyConfig {
        let strategy = Rc::new(strategy.clone());
        SurveyConfig { strategy, nodes, keys, start, scan: self.scan }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_are_all_that_it_has() {
        let lines = shardlab_base::text::token::lines("scans of 5%, suspect after 2s");
        let mut problems = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut problems);
        let mut spec = Spec::default();
        assert!(matches!(spec.option(&mut reader), Ok(true)));
        assert!(reader.accept(","));
        assert!(matches!(spec.option(&mut reader), Ok(false)));
        assert_eq!(spec, Spec { scan: 50_000 });
        let keys = Rc::new(KeySet::default());
        let nodes = Vec::from([(Rc::from("n1"), 100)]);
        let start = Rc::new(Start::of(&Strategy::Modulo, &nodes, &keys));
        assert_eq!(spec.build(&Strategy::Modulo, nodes, keys, start).scan, 50_000);
    }
}
