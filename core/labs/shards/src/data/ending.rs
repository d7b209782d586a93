//! Shard metadata transferred at handoff. Most of it is per client, so it can be chunked by client
//! ID.

use super::locks::Locks;
use super::{ClientId, Data, Window};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_runtime::client::Outcome;

pub(super) const TOLD: u64 = 20;

/// The metadata a target needs before it can serve.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ending {
    /// Clients not sent in earlier chunks.
    pub clients: Clients,
    version: u64,
    pub window: Window,
}

impl Ending {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.clients.bytes() + if self.window == Window::default() { 0 } else { 16 }
    }
}

/// Deduplication entries, locks and transaction records for a set of clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Clients {
    told: BTreeMap<ClientId, (u32, Outcome)>,
    locks: Option<Rc<Locks>>,
}

impl Clients {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        TOLD * self.told.len() as u64 + self.locks.as_ref().map_or(0, |it| it.bytes())
    }

    pub fn retain(&mut self, is_kept: &dyn Fn(ClientId) -> bool) {
        self.told.retain(|client, _| is_kept(*client));
        if let Some(locks) = &mut self.locks {
            Rc::make_mut(locks).retain(is_kept);
        }
    }

    /// The first client beyond `max_bytes`. At least one client always fits.
    #[must_use]
    pub fn beyond(&self, room: u64) -> Option<ClientId> {
        let mut sizes: BTreeMap<ClientId, u64> = BTreeMap::new();
        let told = self.told.keys().map(|client| (*client, TOLD));
        for (client, bytes) in told.chain(self.locks.iter().flat_map(|it| it.sizes())) {
            *sizes.entry(client).or_default() += bytes;
        }
        let mut before = 0;
        for (client, bytes) in sizes {
            if before > 0 && before + bytes > room {
                return Some(client);
            }
            before += bytes;
        }
        None
    }
}

impl Data {
    #[must_use]
    pub fn ending(&self) -> Ending {
        let clients = Clients { told: self.told.flat(), locks: self.locks.clone() };
        Ending { clients, version: self.version, window: self.window }
    }

    /// The clients must not be present yet.
    pub fn admit(&mut self, clients: &Clients) {
        for (client, told) in clients.told.iter() {
            self.told.insert(*client, told.clone());
        }
        self.take_locks(clients.locks.as_deref(), &|_| true);
    }

    pub fn end(&mut self, ending: &Ending) {
        self.collect(ending.window);
        self.version = ending.version;
        self.admit(&ending.clients);
    }
}
