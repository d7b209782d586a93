//! Prices the risks of a key.
//!
//! `risks` finds that a column is mutable, monotonic, personal or has few values. This module
//! combines those findings over the columns of a key and applies the weights. One mutable or
//! personal column taints the whole key, whereas a key is monotonic only if all its columns are.

use super::space::{Key, Space};
use super::{names, weights};
use crate::risks::KeyRisk;
use alloc::vec::Vec;

/// A key that this share of its table's calls update changes routinely, not as an exception.
const ROUTINE_UPDATE_SHARE: f64 = 0.01;

impl Space<'_> {
    /// Whether the key identifies an entity, such as a tenant, whose number grows with the data.
    pub(super) fn grows(&self, key: &Key) -> bool {
        let group = &self.groups[key.group];
        let is_shared_identifier =
            group.reach >= 2.0 && key.names.iter().all(|it| names::is_identifier(it));
        !group.is_lookup && (group.owner.is_some() || is_shared_identifier)
    }

    /// The kinds of risk that apply, each with its cost per call as a fraction of a scatter.
    pub(super) fn hazards(&self, key: &Key) -> Vec<(&'static str, f64)> {
        let (usage, risks) = (&self.profile.usage[key.origin.0], &self.profile.risks[key.origin.0]);
        let columns = || key.columns.iter().skip(1).chain([&key.origin.1]);
        let any = |test: fn(&KeyRisk) -> bool| columns().any(|&it| test(&risks[it]));
        let all = |test: fn(&KeyRisk) -> bool| columns().all(|&it| test(&risks[it]));
        let updates =
            columns().map(|&it| usage.columns[it].updates).sum::<f64>() / usage.calls.max(1.0);
        let mutable = weights::DOUBTFUL_KEY
            + (updates / ROUTINE_UPDATE_SHARE).min(1.0)
            + weights::KEY_UPDATE * updates.min(1.0);
        let monotonic = match (self.grows(key), all(|it| it.repeats)) {
            // Hashing spreads rising identifiers, but not the rows of the current day.
            (true, false) => 0.0,
            (_, true) => weights::MOVING_HOT_SPOT,
            (false, false) => weights::DOUBTFUL_KEY,
        };
        let personal =
            if any(|it| it.is_email) { weights::EMAIL_KEY } else { weights::PERSONAL_KEY };
        let is_category = all(|it| it.is_category);
        let is_coarse = is_category || key.distribution.is_coarse(self.profile.shards());
        let hazards = [
            ("mutable", any(|it| it.is_mutable), mutable),
            ("monotonic", all(|it| it.is_monotonic), monotonic),
            ("personal", any(|it| it.is_personal), personal),
            // A known number of values is priced as skew.
            ("low-cardinality", is_coarse, weights::DOUBTFUL_KEY * f64::from(is_category)),
        ];
        hazards.into_iter().filter(|it| it.1).map(|it| (it.0, it.2)).collect()
    }
}
