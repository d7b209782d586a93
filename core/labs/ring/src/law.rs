//! The laws of clusters with a map: none but those of all stores. Their numbers are read from the disks
//! where the trace cannot tell what was lost.

use super::{Note, Process};
use shardlab_runtime::lab::Monitor;
pub use shardlab_runtime::lab::NoLaw as Law;
use shardlab_runtime::lab::{Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;
use shardlab_sim::Fault;

/// What is watched: nothing that must be remembered.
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
