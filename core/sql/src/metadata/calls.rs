//! At-most-once execution of the gateways' calls (Ongaro's dissertation, section 6.3).
//!
//! A *call* is a batch of requests that a gateway sends to the metadata service in one message. The
//! network may deliver a call twice, and arbitrarily late. That is harmful when a request names its
//! target: a late copy of `COMMIT PREPARED 'x'` would commit whichever transaction is called `x` by
//! then.
//!
//! Every call therefore carries a [`CallIdentity`], with which the service handles three cases.
//!
//! 1. **The call has been executed.** The service logs its replies, and answers a retransmission
//!    from the log. If the call changed the replicated state, its log entry is replicated with that
//!    change, so a new leader does not repeat it either. The other calls touch only state that a
//!    failover discards.
//! 2. **Nobody waits for the call.** Each call also says which earlier ones its gateway still waits
//!    for. The service ignores the others, and all calls from before the gateway's latest restart.
//!    This bounds the size of the log.
//! 3. **The call is older than its target.** If a gateway dies while its call is delayed, the
//!    service learns nothing more from it. The call's timestamp still shows that the transaction
//!    now called `x` may have been prepared after the call was sent. The service then executes
//!    nothing and replies [`MetadataResponse::Outdated`]. A gateway that still waits sends a new
//!    call with a fresh timestamp, whereas a dead one cannot.

use super::{MetadataReply, MetadataRequest, MetadataResponse, MetadataService, SequenceUpdate};
use crate::txn::Timestamp;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Time;

/// One run of a gateway's process, from its boot until it crashes.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    pub gateway: usize,
    /// The boot time on the gateway's monotonic clock, which keeps running across restarts.
    pub booted_at: Time,
    /// A random number that tells apart two boots in the same clock tick. A gateway has no disk on
    /// which it could count them.
    pub nonce: u64,
}

/// Identifies a call. All of its retransmissions have the same identity.
#[derive(Clone, Copy, Debug)]
pub struct CallIdentity {
    pub caller: Caller,
    /// Grows with each call of the caller.
    pub number: u64,
    /// The caller no longer waits for any call with a lower number.
    pub first_pending: u64,
    /// A timestamp that the oracle had issued before the call was first sent.
    pub sent_after: Timestamp,
}

/// The replies to the calls that may still be retransmitted, by gateway.
#[derive(Clone, Debug, Default)]
pub(super) struct CallLog(BTreeMap<usize, GatewayCalls>);

/// The calls that a gateway has made since its latest known boot.
#[derive(Clone, Debug, Default)]
struct GatewayCalls {
    booted_at: Time,
    /// By `Caller::nonce`.
    callers: BTreeMap<u64, CallerCalls>,
}

/// The calls of one `Caller` that it may still be waiting for.
#[derive(Clone, Debug, Default)]
struct CallerCalls {
    first_pending: u64,
    /// By `CallIdentity::number`.
    replies: BTreeMap<u64, Rc<[MetadataReply]>>,
}

impl CallLog {
    /// Forgets the calls that `call` shows to be finished, and returns its caller's other ones.
    /// `None` means that nobody waits for `call` itself.
    fn admit(&mut self, call: &CallIdentity) -> Option<&mut CallerCalls> {
        let Caller { gateway, booted_at, nonce } = call.caller;
        let gateway = self.0.entry(gateway).or_default();
        if booted_at < gateway.booted_at {
            return None;
        }
        if booted_at > gateway.booted_at {
            *gateway = GatewayCalls { booted_at, callers: BTreeMap::new() };
        }
        let calls = gateway.callers.entry(nonce).or_default();
        if call.first_pending > calls.first_pending {
            calls.first_pending = call.first_pending;
            calls.replies = calls.replies.split_off(&call.first_pending);
        }
        (call.number >= calls.first_pending).then_some(calls)
    }

    fn record(&mut self, call: &CallIdentity, replies: &Rc<[MetadataReply]>) {
        if let Some(calls) = self.admit(call) {
            calls.replies.insert(call.number, Rc::clone(replies));
        }
    }
}

impl MetadataService {
    /// Executes a call at most once, and returns one reply for each request.
    ///
    /// An outdated call gets a single reply instead, and one that nobody waits for gets none.
    pub fn handle_call(
        &mut self,
        call: &CallIdentity,
        requests: &[MetadataRequest],
        now: Time,
    ) -> Vec<MetadataReply> {
        let Some(earlier_calls) = self.calls.admit(call) else { return Vec::new() };
        if let Some(replies) = earlier_calls.replies.get(&call.number) {
            return replies.to_vec();
        }
        let mut targets = requests.iter().filter_map(|request| self.target_timestamp(request));
        if targets.any(|timestamp| timestamp > call.sent_after) {
            return vec![self.reply(Ok(MetadataResponse::Outdated))];
        }
        let revision = self.durable.revision;
        let replies: Rc<[MetadataReply]> =
            requests.iter().map(|request| self.handle(request, now)).collect();
        self.calls.record(call, &replies);
        if self.durable.revision > revision {
            Rc::make_mut(&mut self.durable).calls.record(call, &replies);
        }
        replies.to_vec()
    }

    /// When the state that a request would overwrite came to be. `None` if there is no such state,
    /// or if the request selects it by a transaction ID or a timestamp, which are never reused.
    fn target_timestamp(&self, request: &MetadataRequest) -> Option<Timestamp> {
        match request {
            MetadataRequest::DecidePrepared { name, .. } => self.prepared_at(name),
            MetadataRequest::Job(super::JobRequest::Cancel(job)) => {
                self.durable.find_job(*job).ok().map(|job| job.created_at)
            }
            MetadataRequest::UpdateSequence(sequence, SequenceUpdate::Set(_)) => {
                self.durable.setval_times.get(&sequence.id).copied()
            }
            _ => None,
        }
    }
}
