//! Gives each of a gateway's calls to the metadata service an identity.
//!
//! The network can duplicate a call and deliver it arbitrarily late. A late copy of
//! `COMMIT PREPARED 'x'` would then commit whichever transaction is called `x` by that time. The
//! gateway therefore numbers its calls, and keeps the number when it retransmits one, so that the
//! service can execute each call at most once.
//!
//! Each call also names the oldest call that the gateway still waits for. For example, if calls 1
//! and 2 have been answered and call 3 has not, call 4 has a `first_pending` of 3. The service can
//! then forget its replies to calls 1 and 2, and ignores any late copy of them.
//!
//! The module `calls` of [`shardlab_sql::metadata`] is the other side.

use crate::system::message::{CallId, MetadataCall};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use shardlab_sql::metadata::{CallIdentity, Caller, MetadataRequest};
use shardlab_sql::txn::Timestamp;

/// The calls that a gateway has made since it booted.
#[derive(Clone, Debug)]
pub(super) struct Calls {
    caller: Caller,
    last_number: u64,
    /// The calls that are still awaited, in ascending order of their numbers.
    pending: VecDeque<AwaitedCall>,
}

#[derive(Clone, Copy, Debug)]
struct AwaitedCall {
    /// Counts the gateway's calls, and identifies this one to the service.
    number: u64,
    /// Identifies the task and round that get the reply.
    id: CallId,
}

impl Calls {
    pub(super) fn new(caller: Caller) -> Self {
        Self { caller, last_number: 0, pending: VecDeque::new() }
    }

    /// Numbers a new call and starts waiting for it. `sent_after` is a timestamp that was issued
    /// before the call, by which the service recognizes a call that is older than its target.
    pub(super) fn open(
        &mut self,
        id: CallId,
        requests: Rc<[MetadataRequest]>,
        sent_after: Timestamp,
    ) -> MetadataCall {
        self.last_number += 1;
        let (caller, number) = (self.caller, self.last_number);
        let first_pending = self.pending.front().map_or(number, |first| first.number);
        self.pending.push_back(AwaitedCall { number, id });
        let identity = Some(CallIdentity { caller, number, first_pending, sent_after });
        MetadataCall { id, identity, requests, is_setup: false }
    }

    pub(super) fn on_answered(&mut self, id: CallId) {
        if let Some(position) = self.pending.iter().position(|call| call.id == id) {
            self.pending.remove(position);
        }
    }

    /// Stops waiting for the calls of the tasks that have ended without an answer.
    pub(super) fn retain_tasks(&mut self, is_running: impl Fn(u64) -> bool) {
        self.pending.retain(|call| is_running(call.id.task));
    }
}
