//! Identifies the database sessions of an application node.
//!
//! Gateways and shards know a session only by its name, so observers use the name to tell on whose
//! behalf a transaction ran.
//!
//! The crate root defines *application node*, *workload* and *script*.

use crate::PartId;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;

/// The owner of a database session.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientId {
    /// A client that the scenario names, such as `ann`.
    Scripted(Rc<str>),
    /// The workload client with this number.
    Workload(u32),
    /// One of a part's own sessions, with the number that the part chose for it.
    Part(PartId, u32),
    /// Runs the autocommit statements of any part. The number tells such sessions apart.
    Shared(u32),
}

/// A part's session with this number plus `g` sends its health checks through gateway `g`.
pub(crate) const FIRST_PROBE_SESSION: u32 = 1 << 31;

impl ClientId {
    /// The index of the gateway that the session probes, if it is one for health checks.
    pub fn probed_gateway(&self) -> Option<usize> {
        let Self::Part(_, session) = self else { return None };
        Some(session.checked_sub(FIRST_PROBE_SESSION)? as usize)
    }

    /// The name of the session of the workload client with this number.
    pub fn workload_name(number: u32) -> String {
        shardlab_workload::session_name(number)
    }

    /// The name of the shared session with this position among the sessions of its node.
    pub fn shared_name(position: usize) -> String {
        format!("part session {position}")
    }

    /// Whether the session called `name` belongs to the workload, or is shared by the parts that
    /// act on its behalf.
    pub fn serves_workload(name: &str) -> bool {
        Self::is_workload(name) || Self::is_shared(name)
    }

    /// Whether the session called `name` belongs to a client of the workload.
    pub fn is_workload(name: &str) -> bool {
        name.starts_with("client ")
    }

    /// Whether the session called `name` belongs to a script. Only such names have no spaces.
    pub fn is_scripted(name: &str) -> bool {
        !name.contains(' ')
    }

    /// Whether the session called `name` is one of those that the parts share.
    pub fn is_shared(name: &str) -> bool {
        name.starts_with("part session ")
    }
}
