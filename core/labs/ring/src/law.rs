//! The ring lab has only the shared invariants.

use super::{Note, Process};
use shardlab_runtime::lab::Monitor;
pub use shardlab_runtime::lab::NoLaw as Law;
use shardlab_runtime::lab::{Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;
use shardlab_sim::Fault;

/// Resynchronizes the key ledger from disk after faults whose losses the trace does not show.
#[derive(Clone, Debug, Default)]
pub struct Laws;

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        common: &mut Common,
    ) -> Watched {
        let Seen::Fault(Fault::Unsynced { .. } | Fault::Torn { .. } | Fault::Corrupted) = seen
        else {
            return Watched::default();
        };
        let Some(durable) = site.durable(moment.node) else { return Watched::default() };
        common.ledger.resync(moment.node, durable.disk.shelf.iter(), moment.at);
        Watched { counted: true, ..Watched::default() }
    }
}
