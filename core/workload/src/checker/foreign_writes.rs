//! Notices when someone else writes to the tables of a built-in workload.
//!
//! The checker predicts the tables' totals and row versions from what the workload's clients did.
//! If a user runs `update bank set balance = 0`, that prediction is wrong although the database is
//! right. A discrepancy that follows such a *foreign write* therefore leaves the invariant
//! untested. A foreign write that causes no discrepancy, such as a balanced transfer, changes
//! nothing.

use super::EvidenceGap;
use crate::{TrafficEvent, Workload};
use alloc::{collections::BTreeMap, format, string::String};
use shardlab_base::Time;

/// The origin of a committed change to a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writer<'a> {
    /// A request or the set-up of the current workload.
    Workload,
    /// Anyone else, by name.
    Other(&'a str),
}

/// A change to a dataset that its own workload did not make.
#[derive(Clone, Debug)]
pub(super) struct ForeignWrite {
    /// The sequence number of the write's trace event.
    pub(super) seq: u32,
    description: String,
}

impl ForeignWrite {
    /// The gap that remains when this write may have caused `discrepancy`.
    pub(super) fn excuse(&self, discrepancy: &str) -> EvidenceGap {
        let detail = format!("{}; afterwards, {discrepancy}", self.description);
        EvidenceGap::with_detail("the workload's tables were changed from outside", detail)
    }
}

/// The first foreign write to each dataset.
#[derive(Clone, Debug, Default)]
pub(super) struct ForeignWrites {
    /// The dataset of the current workload. `None` during its set-up, which precedes its
    /// announcement.
    current_dataset: Option<&'static str>,
    /// The first write of the running set-up to each dataset.
    by_setup: BTreeMap<&'static str, ForeignWrite>,
    /// The first foreign write to each dataset.
    first: BTreeMap<&'static str, ForeignWrite>,
}

impl ForeignWrites {
    pub(super) fn observe(&mut self, event: &TrafficEvent) {
        match *event {
            TrafficEvent::SetupStarted => self.current_dataset = None,
            TrafficEvent::Started { dataset, .. } => {
                self.current_dataset = Some(dataset);
                // Only now is it known whose set-up that was. Its writes to other datasets were
                // foreign.
                self.by_setup.remove(dataset);
                for (other, write) in core::mem::take(&mut self.by_setup) {
                    if self.first.get(other).is_none_or(|known| write.seq < known.seq) {
                        self.first.insert(other, write);
                    }
                }
            }
            _ => {}
        }
    }

    pub(super) fn on_write(&mut self, seq: u32, time: Time, table: &str, writer: Writer<'_>) {
        let Some(dataset) = Workload::dataset_of_table(table) else { return };
        let (writes, name) = match (writer, self.current_dataset) {
            (Writer::Workload, Some(current)) if current == dataset => return,
            (Writer::Workload, Some(_)) => (&mut self.first, "another workload"),
            (Writer::Workload, None) => (&mut self.by_setup, "another workload's set-up"),
            (Writer::Other(name), _) => (&mut self.first, name),
        };
        writes.entry(dataset).or_insert_with(|| ForeignWrite {
            seq,
            description: format!("{name} changed {table} at {time}"),
        });
    }

    /// The first foreign write to `dataset`. An unfinished set-up counts too, because it may have
    /// loaded only some of the tables.
    pub(super) fn first(&self, dataset: &str) -> Option<&ForeignWrite> {
        let writes = self.first.get(dataset).into_iter().chain(self.by_setup.get(dataset));
        writes.min_by_key(|write| write.seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_write_of_a_setup_comes_first() {
        let mut writes = ForeignWrites::default();
        writes.on_write(5, Time(5), "bank", Writer::Workload);
        writes.on_write(9, Time(9), "bank", Writer::Other("ann"));
        let dataset = Workload::dataset_of_table("bank").unwrap();
        assert_eq!(writes.first(dataset).unwrap().seq, 5);
    }
}
