//! Charges the rows that flushes write to the requests that caused them.
//!
//! The lab counts the rows that each *template*, or named kind of workload request, writes. A
//! buffered increment writes nothing itself, so it would seem free. Instead, the increments of a
//! flush share its rows equally. For example, a flush of three `like` requests and one `unlike` to
//! one row charges 0.75 rows to the first template and 0.25 to the second.
//!
//! The parent module defines *flush*.

use super::protocol::Increment;
use crate::pruning::RecentMap;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::number::fraction_millionths;

/// Follows each increment from its request's template to the flush that writes it.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteCosts {
    /// The template of each workload client's current request.
    client_templates: Rc<BTreeMap<u32, Rc<str>>>,
    /// The template of each accepted increment, by its ID.
    increment_templates: RecentMap<u64, Rc<str>>,
    /// The rows charged to each template, in millionths of a row.
    pub(super) charged_millionths: BTreeMap<Rc<str>, i64>,
}

impl WriteCosts {
    pub(super) fn on_request(&mut self, client: u32, template: &Rc<str>) {
        Rc::make_mut(&mut self.client_templates).insert(client, Rc::clone(template));
    }

    /// Notes the template now, because the client may have begun another request by the flush.
    pub(super) fn on_accepted(&mut self, increment: &Increment) {
        if let Some(template) = self.client_templates.get(&increment.client) {
            self.increment_templates.insert(increment.id, Rc::clone(template));
        }
    }

    /// Forgets the old increments, except those with the `unfinished` IDs.
    pub(super) fn prune(&mut self, unfinished: &BTreeSet<u64>) {
        self.increment_templates.prune(|id, _| unfinished.contains(id));
    }

    /// Divides the `rows` that a flush has written among its `increments`. Each share is rounded
    /// down to a millionth of a row.
    pub(super) fn on_rows_written(&mut self, rows: u64, increments: &[Rc<Increment>]) {
        let share = fraction_millionths(rows, increments.len() as u64);
        for increment in increments {
            if let Some(template) = self.increment_templates.get(&increment.id) {
                *self.charged_millionths.entry(Rc::clone(template)).or_default() += share;
            }
        }
    }
}
