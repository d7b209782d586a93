//! The policy by which every lab decides when to send an unanswered request again.
//!
//! A missing answer means either that a message was lost or that the peer is slow. Only the first
//! calls for another copy. If a sender repeats its requests every 100 ms, a server whose queue is
//! one second long receives each of them ten times. It then stays overloaded after the cause has
//! gone, which is a *metastable failure* (Bronson et al., HotOS 2021). Three rules prevent that:
//!
//! 1. **The timeout follows the measured round trips,** as in TCP (RFC 6298). A peer with a long
//!    queue is given longer to answer. While it is still answering earlier requests, a later one is
//!    simply in that queue, and is not overdue at all.
//! 2. **Each peer has a budget.** A retransmission spends a token, and an answer earns one, so a
//!    peer never gets many more copies than it has shown that it can handle.
//! 3. **A silent peer gets only probes,** whose intervals grow exponentially and have jitter, so
//!    that the senders which lost it together do not return together.
//!
//! For example, a node crashes with 200 requests unanswered. The first 32 are sent again, and then
//! one at a time, ever more rarely. Once the node answers a probe, each answer releases another.
//!
//! The receiver's half of the defense is [`shardlab_base::machine::Admission`].

use super::Backoff;
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, NodeId, Rng, Time};

/// The most tokens that a peer's budget can hold. It starts full.
const MAX_TOKENS: u32 = 32;
/// Probes are at most this percentage of the peer's silence apart, which also limits by how much
/// the backoff can prolong an outage.
const PROBE_INTERVAL_PERCENT: u32 = 25;
/// The longest interval between probes, as a percentage of the shortest timeout.
const MAX_PROBE_INTERVAL_PERCENT: u32 = 800;
/// Labels the stream of the jitter.
const JITTER_STREAM: u64 = 0x6a69_7474;

/// One sender's knowledge of its peers, from which it decides on retransmissions.
#[derive(Clone, Debug)]
pub struct RetransmissionPolicy {
    min_timeout: Duration,
    max_timeout: Duration,
    peers: BTreeMap<NodeId, Peer>,
    /// Apart from the node's RNG, so that a retransmission does not change the generated workload.
    jitter: Rng,
}

#[derive(Clone, Copy, Debug)]
struct Peer {
    /// `None` until the first measurement.
    round_trip: Option<RoundTrip>,
    /// `None` until the peer has answered a request that went through its queue.
    queue_head: Option<QueueHead>,
    tokens: u32,
    /// The time of the first retransmission since the peer last answered.
    silent_since: Option<Time>,
    next_probe_at: Time,
}

impl Default for Peer {
    fn default() -> Self {
        Self {
            round_trip: None,
            queue_head: None,
            tokens: MAX_TOKENS,
            silent_since: None,
            next_probe_at: Time::ZERO,
        }
    }
}

/// How far a peer has got through its queue: the latest request that it has answered.
#[derive(Clone, Copy, Debug)]
struct QueueHead {
    sent_at: Time,
    answered_at: Time,
}

/// Moving averages of a peer's round trips and of their deviation, in microseconds.
#[derive(Clone, Copy, Debug)]
struct RoundTrip {
    mean: u64,
    deviation: u64,
}

impl RoundTrip {
    /// Adds a sample with TCP's weights of 1/8 and 1/4.
    fn after(self, sample: u64) -> Self {
        Self {
            mean: self.mean - self.mean / 8 + sample / 8,
            deviation: self.deviation - self.deviation / 4 + self.mean.abs_diff(sample) / 4,
        }
    }
}

impl RetransmissionPolicy {
    /// A policy for `sender`, whose timeouts stay between the two bounds.
    #[must_use]
    pub fn new(sender: NodeId, min_timeout: Duration, max_timeout: Duration) -> Self {
        Self {
            min_timeout,
            max_timeout: max_timeout.max(min_timeout),
            peers: BTreeMap::new(),
            jitter: Rng::derive(sender.0.into(), JITTER_STREAM),
        }
    }

    /// How long `peer` may take to answer before a request counts as lost.
    #[must_use]
    pub fn timeout(&self, peer: NodeId) -> Duration {
        let Some(peer) = self.peers.get(&peer) else { return self.min_timeout };
        let measured = peer.round_trip.map_or(0, |RoundTrip { mean, deviation }| {
            mean.saturating_add(deviation.saturating_mul(4))
        });
        Duration(measured).clamp(self.min_timeout, self.max_timeout)
    }

    /// Notes that `peer` has answered a request, even if with a refusal.
    pub fn on_answer(&mut self, peer: NodeId) {
        if let Some(peer) = self.peers.get_mut(&peer) {
            peer.tokens = MAX_TOKENS.min(peer.tokens + 1);
            peer.silent_since = None;
        }
    }

    /// Records a round trip. After a retransmission, nobody knows which copy was answered (Karn and
    /// Partridge, 1987), so the caller must either skip the sample or measure from the first copy.
    pub fn on_round_trip(&mut self, peer: NodeId, Duration(sample): Duration) {
        let measured = &mut self.peers.entry(peer).or_default().round_trip;
        let first = RoundTrip { mean: sample, deviation: sample / 4 };
        *measured = Some(measured.map_or(first, |earlier| earlier.after(sample)));
    }

    /// Notes that `peer` has answered a request for new work, which it serves in order of arrival.
    pub fn on_dequeued(&mut self, peer: NodeId, sent_at: Time, now: Time) {
        let head = &mut self.peers.entry(peer).or_default().queue_head;
        let sent_at = head.map_or(sent_at, |head| head.sent_at.max(sent_at));
        *head = Some(QueueHead { sent_at, answered_at: now });
    }

    /// Whether a request that was sent to `peer` at `sent_at` should have been answered by `now`.
    /// As in TCP, each answer to an earlier request restarts the timeout (RFC 6298, section 5.3).
    #[must_use]
    pub fn is_overdue(&self, peer: NodeId, sent_at: Time, now: Time) -> bool {
        let head = self.peers.get(&peer).and_then(|peer| peer.queue_head);
        let earlier_answer =
            head.filter(|head| head.sent_at < sent_at).map(|head| head.answered_at);
        now.since(earlier_answer.map_or(sent_at, |at| at.max(sent_at))) >= self.timeout(peer)
    }

    /// Whether an overdue request may be sent to `peer` now, in which case it is charged to the
    /// budget. Otherwise the sender asks again after the next timeout.
    pub fn try_retransmit(&mut self, peer: NodeId, now: Time) -> bool {
        let peer = self.peers.entry(peer).or_default();
        let silence = now.since(*peer.silent_since.get_or_insert(now));
        let probe_interval = silence.scaled(PROBE_INTERVAL_PERCENT);
        if peer.tokens > 0 && probe_interval <= self.min_timeout {
            peer.tokens -= 1;
            return true;
        }
        if now < peer.next_probe_at {
            return false;
        }
        let max = self.min_timeout.scaled(MAX_PROBE_INTERVAL_PERCENT);
        let backoff = Backoff { initial: probe_interval.max(self.min_timeout), max };
        peer.next_probe_at =
            now + backoff.equal_jitter(/* earlier_retries */ 0, &mut self.jitter);
        true
    }

    /// The pause before repeating a request that a peer has refused. It starts at about `initial`,
    /// and doubles with each retry up to the shortest timeout.
    pub fn pause_after_refusal(&mut self, initial: Duration, earlier_retries: u32) -> Duration {
        let backoff = Backoff { initial, max: self.min_timeout.max(initial) };
        backoff.equal_jitter(earlier_retries, &mut self.jitter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    const PEER: NodeId = NodeId(1);

    fn policy() -> RetransmissionPolicy {
        RetransmissionPolicy::new(NodeId(0), Duration::millis(100), Duration::seconds(1))
    }

    #[test]
    fn timeout_follows_each_peers_round_trips_within_its_bounds() {
        let mut policy = policy();
        for (millis, expected) in
            [(2, 100..=100), (400, 400..=410), (5_000, 1_000..=1_000), (2, 100..=100)]
        {
            (0..100).for_each(|_| policy.on_round_trip(PEER, Duration::millis(millis)));
            assert!(expected.contains(&(policy.timeout(PEER).0 / 1_000)), "after {millis} ms");
            assert_eq!(policy.timeout(NodeId(2)), Duration::millis(100));
        }
    }

    #[test]
    fn a_request_is_not_overdue_while_earlier_ones_are_answered() {
        let (mut policy, at) = (policy(), |millis: u64| Time(millis * 1_000));
        assert!(policy.is_overdue(PEER, at(50), at(500)));
        policy.on_dequeued(PEER, at(40), at(450));
        assert!(!policy.is_overdue(PEER, at(50), at(500)));
        assert!(policy.is_overdue(PEER, at(50), at(550)));
        policy.on_dequeued(PEER, at(60), at(490));
        assert!(policy.is_overdue(PEER, at(50), at(500)));
    }

    #[test]
    fn each_answer_pays_for_one_retransmission() {
        let mut policy = policy();
        let burst = |policy: &mut RetransmissionPolicy| {
            (0..200).filter(|_| policy.try_retransmit(PEER, Time::ZERO)).count()
        };
        assert_eq!(burst(&mut policy), MAX_TOKENS as usize + 1, "the budget and one probe");
        (0..5).for_each(|_| policy.on_answer(PEER));
        assert_eq!(burst(&mut policy), 5);
        assert!(policy.try_retransmit(NodeId(2), Time::ZERO));
    }

    #[test]
    fn probes_of_a_silent_peer_back_off_until_it_answers() {
        let mut policy = policy();
        let times = (0..10_000).step_by(10).map(|millis| Time::ZERO + Duration::millis(millis));
        let sent: Vec<Time> = times.filter(|now| policy.try_retransmit(PEER, *now)).collect();
        let late_gaps: Vec<u64> =
            sent[sent.len() - 6..].array_windows().map(|[a, b]| b.since(*a).0 / 1_000).collect();
        assert!(late_gaps.iter().all(|gap| (400..=810).contains(gap)), "{late_gaps:?}");
        assert!(late_gaps.iter().any(|gap| *gap != late_gaps[0]), "the gaps have jitter");
        policy.on_answer(PEER);
        assert!(policy.try_retransmit(PEER, sent[sent.len() - 1]));
    }
}
