//! Holds DDL back until a restarted node has fetched the catalog.
//!
//! Parts need the catalog to tell whether a schema change would break them, and a crash loses it.
//! For example, `salt posts` would let its counter be dropped, since it would know of no sub-keys.
//! Every successful result carries the catalog, so the node first runs a trivial query. If that
//! fails, the held statements fail too.

use super::Clients;
use crate::parts::ClientId;
use crate::system::machine::ProcessContext;
use alloc::rc::Rc;

/// The session of the query. The parts number their shared sessions from zero.
pub(super) const CATALOG_SESSION: ClientId = ClientId::Shared(u32::MAX);

/// A statement that waits for the catalog.
#[derive(Clone, Debug)]
pub(super) enum HeldDdl {
    /// The first queued statement of the script with this name.
    Script(Rc<str>),
    Workload {
        client: u32,
        sql: Rc<str>,
    },
}

impl Clients {
    pub(super) fn hold_ddl(&mut self, ddl: HeldDdl, ctx: &mut ProcessContext<'_>) {
        if self.held_ddl.is_empty() {
            self.pool.enqueue(&CATALOG_SESSION, "select 1".into(), ctx.now);
            self.pool.send(&CATALOG_SESSION, ctx);
        }
        self.held_ddl.push(ddl);
    }

    pub(super) fn release_ddl(&mut self, ctx: &mut ProcessContext<'_>) {
        for ddl in core::mem::take(&mut self.held_ddl) {
            match ddl {
                HeldDdl::Script(name) => self.send_next(&name, ctx),
                HeldDdl::Workload { client, sql } => self.submit(client, sql, ctx),
            }
        }
    }
}
