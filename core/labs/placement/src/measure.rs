//! Metrics derived from the latest placement report.

use super::finding::Finding;
use super::message::Note;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{Number, Reading, even, part, whole};
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::Measure;
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug, Default)]
pub struct Measures {
    pub finding: Option<Rc<Finding>>,
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, _: NodeId, _: Time, seq: u32, note: &Note, common: &mut Common) {
        match note {
            Note::Surveyed(finding) => {
                self.finding = Some(finding.clone());
                common.changed_at = Some(seq);
            }
        }
    }

    fn evidence(&self, word: &str, common: &Common) -> Option<u32> {
        match word {
            "moved" | "moved-keys" | "balance" | "spread" | "receiving-nodes" => common.changed_at,
            _ => None,
        }
    }

    fn nothing(&self, word: &str) -> Option<&'static str> {
        let is_of_keys = matches!(word, "moved" | "moved-keys" | "balance" | "spread" | "hottest");
        let none = self.finding.as_deref().is_some_and(|finding| finding.keys == 0);
        (is_of_keys && none).then_some("no key was placed")
    }

    // Analyzed nodes are not simulated, so they are looked up by name.
    fn of_name(&self, word: &str, name: &str) -> Option<Number> {
        let finding = self.finding.as_deref()?;
        let holding = finding.nodes.iter().find(|holding| *holding.name == *name)?;
        let keys = u64::from(holding.keys);
        match word {
            "keys" => Some(Number::count(keys)),
            "share" => Some(Number::share(part(keys, u64::from(finding.keys)))),
            "arc" => Some(Number::share(i64::from(holding.share))),
            _ => None,
        }
    }

    // The maximum across clusters; `None` before the first report.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let most = |f: &dyn Fn(&Finding) -> i64| {
            each.clone().filter_map(|m| m.finding.as_deref()).map(f).max()
        };
        let keys = |finding: &Finding| u64::from(finding.keys);
        let (value, unit): (&dyn Fn(&Finding) -> i64, Reading) = match word {
            "keys" => (&|f| whole(keys(f)), Reading::Count),
            "moved" => (&|f| part(f.moved_all, keys(f)), Reading::Share),
            "moved-keys" => (&|f| whole(f.moved_all), Reading::Count),
            // There is no theoretical value for explicitly directed moves.
            "expected-moved"
                if most(&|f| i64::from(f.expected_all > 0 || f.moved_all == 0)) == Some(0) =>
            {
                return None;
            }
            "expected-moved" => (&|f| f.expected_all as i64, Reading::Share),
            "fan-out" => (&|f| i64::from(f.asked()) * 1_000, Reading::Ratio),
            "memory" => (&|f| whole(f.bytes), Reading::Bytes),
            "distinct" => (&|f| whole(f.distinct), Reading::Count),
            "hottest" => (&|f| part(f.hottest, keys(f)), Reading::Share),
            "receiving-nodes" => (&|f| whole(f.heirs.into()), Reading::Count),
            "balance" => (&|f| evenness(f).0, Reading::Ratio),
            "spread" => (&|f| evenness(f).1, Reading::Ratio),
            _ => return None,
        };
        most(value).map(|millionths| Number { millionths, unit })
    }
}

/// Max/mean load and coefficient of variation, in millionths, with loads normalized by weight.
#[must_use]
pub fn evenness(finding: &Finding) -> (i64, i64) {
    let most = finding.nodes.iter().map(|holding| u64::from(holding.weight)).fold(1, u64::max);
    let held: Vec<u64> = finding
        .nodes
        .iter()
        .map(|holding| u64::from(holding.keys) * most / u64::from(holding.weight.max(1)))
        .collect();
    even(&held)
}
