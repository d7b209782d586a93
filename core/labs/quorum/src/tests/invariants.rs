//! Tests the invariant checker for leaderless replication with handwritten trace events.
//!
//! A `Dot` (actor and counter) identifies a write, and a write's *context* (`replaces`) lists the
//! writes that it supersedes. `Cells` holds the concurrent values (siblings) of a key. An invariant
//! is *untested* if nothing happened that could have violated it.
//!
//! `invariants::disks` explains when a lost write is *excused*. In `ReadCompleted`, `copies` counts
//! the replicas that answered and `live_count` the versions that are not tombstones.
//!
//! `Version::min_at(t)` is a version with timestamp `t`, and `op` numbers a client's operations.

use super::*;

#[test]
fn unexercised_invariants_are_untested() {
    let (seed, node_count) = (13, 3);
    let mut cluster = TestCluster::new(seed, node_count, default_spec(), /* bugs */ &[]);
    cluster.put(0, "x", "one");
    for invariant in [
        QuorumInvariant::ReadsLatestWrite,
        QuorumInvariant::Durability,
        QuorumInvariant::Converged,
        QuorumInvariant::NoResurrection,
    ] {
        assert!(cluster.checker.untested_reason(invariant).is_some(), "{invariant:?}");
    }
}

// Node IDs of three clients and of the fallback node that stores hinted writes.
const WRITER: u32 = 9;
const OTHER_CLIENT: u32 = 8;
const THIRD_CLIENT: u32 = 7;
const HINT_HOLDER: u32 = 4;

/// The write quorum that a client requests.
#[derive(Clone, Copy, Debug)]
struct RequestedQuorum {
    required: u32,
    counts_hints: bool,
}

fn strict(required: u32) -> RequestedQuorum {
    RequestedQuorum { required, counts_hints: false }
}

fn sloppy(required: u32) -> RequestedQuorum {
    RequestedQuorum { required, counts_hints: true }
}

/// Feeds the checker the events of one write by `WRITER`.
struct CheckerFixture {
    checker: QuorumChecker,
    cells: Rc<Cells>,
    dot: Dot,
    replicas: Rc<[NodeId]>,
    seq: u32,
}

impl CheckerFixture {
    /// Starts with the write invoked and coordinated; its replicas are nodes 0 to 2.
    fn new() -> Self {
        Self::with_quorum(sloppy(1))
    }

    fn with_quorum(quorum: RequestedQuorum) -> Self {
        let (mut cells, actor) = (Cells::default(), Actor(5));
        let cell = Cell { version: Version::min_at(7), value: Value::Text("v".into()) };
        let dot = cells
            .write(&VersionVector::default(), actor, cell)
            .expect("the counter should not overflow");
        let replicas = (0..3).map(NodeId).collect();
        let mut fixture = Self {
            checker: QuorumChecker::default(),
            cells: Rc::new(cells),
            dot,
            replicas,
            seq: 0,
        };
        fixture.begin_write(quorum);
        fixture
    }

    fn begin_write(&mut self, quorum: RequestedQuorum) {
        let (key, version) = (Key::new("x"), Version::min_at(7));
        self.emit(
            WRITER,
            &QuorumEvent::WriteInvoked(Box::new(WriteInvocation {
                op: 1,
                key,
                version,
                requested_quorum: quorum.required,
                counts_hints: quorum.counts_hints,
            })),
        );
        self.coordinate_write(0, Some(VersionVector::default()));
    }

    fn coordinate_write(&mut self, node: u32, superseded_writes: Option<VersionVector>) {
        let (dot, key, version) = (self.dot, Key::new("x"), Version::min_at(7));
        self.emit(
            node,
            &QuorumEvent::WriteCoordinated(Box::new(CoordinatedWrite {
                client: NodeId(WRITER),
                op: 1,
                key,
                version,
                dot,
                superseded_writes,
                is_delete: false,
                replicas: self.replicas.clone(),
            })),
        );
    }

    fn emit(&mut self, node: u32, event: &QuorumEvent) {
        self.seq += 1;
        self.checker.observe(NodeId(node), Time(u64::from(self.seq) * 1_000_000), self.seq, event);
    }

    fn store_record(&mut self, node: u32) {
        let record = Record { key: Key::new("x"), cells: self.cells.clone() };
        self.emit(node, &QuorumEvent::Stored(record, ReplicationReason::Write));
    }

    fn store_hint(&mut self, node: u32) {
        let record = Rc::new(Record { key: Key::new("x"), cells: self.cells.clone() });
        self.emit(node, &QuorumEvent::HintStored { hint_id: 0, replica: NodeId(2), record });
    }

    /// Acknowledges the write, claiming that `copies` replicas and `hints` fallback nodes stored
    /// it.
    fn acknowledge(&mut self, copies: u32, hints: u32) {
        let dot = self.dot;
        self.emit(WRITER, &QuorumEvent::WriteAcked { op: 1, dot, copies, hints });
    }

    fn wipe(&mut self, node: u32) {
        let (records, hints, replicas_by_record) = (Rc::from([]), Rc::from([]), Rc::from([]));
        self.emit(
            node,
            &QuorumEvent::Booted(Box::new(BootState {
                records,
                hints,
                replicas_by_record,
                needs_rebuild: true,
            })),
        );
    }

    /// Whether `Durability` holds. It covers lost writes, acknowledgements that lack the claimed or
    /// requested copies, and retries whose context has grown.
    fn is_durable(&self) -> bool {
        self.checker.holds(QuorumInvariant::Durability)
    }
}

/// A retry with a larger context would supersede a write that the original attempt did not.
#[test]
fn retry_with_larger_context_is_violation() {
    for (context_grows, holds) in [(false, true), (true, false)] {
        let mut fixture = CheckerFixture::new();
        let mut replaces = VersionVector::default();
        if context_grows {
            replaces.observe(Dot { actor: Actor(6), counter: 1 });
        }
        fixture.coordinate_write(1, Some(replaces));
        assert_eq!(
            fixture.is_durable(),
            holds,
            "{}",
            fixture.checker.summary(QuorumInvariant::Durability)
        );
    }
}

#[test]
fn ack_must_match_disk_contents() {
    for (stored_replicas, has_hint, claimed_replicas, claimed_hints, holds) in [
        (2, false, 2, 0, true),
        (1, false, 2, 0, false),
        (1, true, 1, 1, true),
        (1, true, 2, 0, false),
        (0, false, 0, 1, false),
    ] {
        let mut fixture = CheckerFixture::new();
        (0..stored_replicas).for_each(|node| fixture.store_record(node));
        if has_hint {
            fixture.store_hint(HINT_HOLDER);
        }
        fixture.acknowledge(claimed_replicas, claimed_hints);
        assert_eq!(
            fixture.is_durable(),
            holds,
            "{stored_replicas} {has_hint}: {}",
            fixture.checker.summary(QuorumInvariant::Durability)
        );
    }
    // A copy still counts if its disk is wiped between storing it and the acknowledgement.
    let mut fixture = CheckerFixture::new();
    (0..2).for_each(|node| fixture.store_record(node));
    fixture.wipe(0);
    fixture.acknowledge(2, 0);
    assert!(fixture.is_durable());
    let mut fixture = CheckerFixture::new();
    (0..2).for_each(|node| fixture.store_record(node));
    fixture.dot.counter += 1;
    fixture.acknowledge(2, 0);
    assert!(!fixture.is_durable(), "no replica stored the acknowledged dot");
}

#[test]
fn copy_restored_before_the_ack_counts_once() {
    for (claimed_replicas, holds) in [(1, true), (2, false)] {
        let mut fixture = CheckerFixture::new();
        fixture.store_hint(HINT_HOLDER);
        fixture.store_record(0);
        fixture.wipe(0);
        fixture.store_record(0);
        fixture.acknowledge(claimed_replicas, 0);
        assert_eq!(fixture.is_durable(), holds, "{claimed_replicas}");
    }
}

#[test]
fn only_unrepaired_disk_loss_excuses_lost_write() {
    let mut fixture = CheckerFixture::new();
    fixture.store_hint(HINT_HOLDER);
    fixture.acknowledge(0, 1);
    fixture.emit(HINT_HOLDER, &QuorumEvent::HintsExpired { hint_ids: Rc::from([0]) });
    assert!(!fixture.is_durable(), "hint expiry is not a disk fault and must not excuse the loss");
    for is_repaired in [false, true] {
        let mut fixture = CheckerFixture::new();
        (0..2).for_each(|node| fixture.store_record(node));
        fixture.acknowledge(2, 0);
        fixture.wipe(0);
        fixture.store_record(0);
        fixture.wipe(0);
        assert_eq!(fixture.checker.untested_reason(QuorumInvariant::Durability), None);
        if is_repaired {
            fixture.store_record(0);
            // Two repaired losses of one disk do not excuse losing the write.
            // Both replicas lose it by storing an empty record.
            let original = core::mem::take(&mut fixture.cells);
            fixture.store_record(0);
            fixture.store_record(1);
            fixture.cells = original;
            assert!(!fixture.is_durable());
        } else {
            fixture.wipe(1);
            assert!(fixture.is_durable(), "losing both disks should excuse the lost write");
        }
    }
}

#[test]
fn preloaded_records_are_checked() {
    let item =
        Item { key: Key::new("x"), version: Version::min_at(1), value: Value::Text("v".into()) };
    let record = Record::preloaded(item);
    let replicas: Rc<[NodeId]> = Rc::from([NodeId(0), NodeId(1)]);
    let boot = |checker: &mut QuorumChecker, node: u32, at_micros: u64, has_record: bool| {
        let records: Vec<Record> = has_record.then(|| record.clone()).into_iter().collect();
        let replicas: Vec<Rc<[NodeId]>> =
            has_record.then(|| replicas.clone()).into_iter().collect();
        let (records, replicas_by_record, hints) = (records.into(), replicas.into(), Rc::from([]));
        let wiped = !has_record;
        checker.observe(
            NodeId(node),
            Time(at_micros),
            /* seq */ 1,
            &QuorumEvent::Booted(Box::new(BootState {
                records,
                hints,
                replicas_by_record,
                needs_rebuild: wiped,
            })),
        );
    };
    let mut checker = QuorumChecker::default();
    boot(&mut checker, 0, 0, true);
    boot(&mut checker, 1, 0, true);
    assert!(checker.holds(QuorumInvariant::Converged));
    // Node 1 restarts with a wiped disk, so one key diverges until it is repaired.
    boot(&mut checker, 1, 1_000_000, false);
    assert_eq!((checker.holds(QuorumInvariant::Converged), checker.divergent_count()), (false, 1));
    assert_eq!(checker.untested_reason(QuorumInvariant::Durability), None);
    checker.observe(
        NodeId(1),
        Time(2_000_000),
        /* seq */ 2,
        &QuorumEvent::Stored(record.clone(), ReplicationReason::Repair),
    );
    assert_eq!(
        (checker.untested_reason(QuorumInvariant::Converged), checker.divergent_count()),
        (None, 0)
    );
}

#[test]
fn operations_are_checked_against_the_quorum_the_client_requested() {
    for (copies, hints, quorum, holds) in [
        (2, 0, strict(2), true),
        (1, 1, strict(2), false),
        (1, 1, sloppy(2), true),
        (1, 0, sloppy(2), false),
    ] {
        let mut fixture = CheckerFixture::with_quorum(quorum);
        fixture.store_record(0);
        fixture.store_record(1);
        fixture.store_hint(HINT_HOLDER);
        fixture.acknowledge(copies, hints);
        assert_eq!(fixture.is_durable(), holds, "{copies} {hints} {quorum:?}");
    }
    // With N = 3 and W = 2, a read that requested R = 2 must see the write, even if the coordinator
    // waited for only one replica. At R = 1 the quorums need not overlap.
    for read_quorum in [1, 2] {
        let mut fixture = CheckerFixture::with_quorum(strict(2));
        fixture.store_record(0);
        fixture.store_record(1);
        fixture.acknowledge(2, 0);
        fixture.emit(
            OTHER_CLIENT,
            &QuorumEvent::ReadInvoked { op: 1, key: Key::new("x"), read_quorum },
        );
        fixture.emit(
            OTHER_CLIENT,
            &QuorumEvent::ReadCompleted { op: 1, versions: Rc::from([]), live_count: 0, copies: 1 },
        );
        assert_eq!(fixture.checker.holds(QuorumInvariant::ReadsLatestWrite), read_quorum == 1);
    }
}

#[test]
fn client_crash_clears_pending_writes() {
    for crashes in [false, true] {
        let (key, version) = (Key::new("x"), Version::min_at(3));
        let mut fixture =
            CheckerFixture { checker: QuorumChecker::default(), ..CheckerFixture::new() };
        // Another client's write is already pending.
        fixture.emit(
            OTHER_CLIENT,
            &QuorumEvent::WriteInvoked(Box::new(WriteInvocation {
                op: 7,
                key: key.clone(),
                version,
                requested_quorum: 1,
                counts_hints: true,
            })),
        );
        if crashes {
            fixture.checker.on_process_exit(NodeId(OTHER_CLIENT));
        }
        fixture.begin_write(strict(1));
        (0..2).for_each(|node| fixture.store_record(node));
        fixture.acknowledge(2, 0);
        fixture.emit(THIRD_CLIENT, &QuorumEvent::ReadInvoked { op: 1, key, read_quorum: 2 });
        let versions = Rc::from([Version::min_at(7)]);
        fixture.emit(
            THIRD_CLIENT,
            &QuorumEvent::ReadCompleted { op: 1, versions, live_count: 1, copies: 2 },
        );
        // A concurrent write makes the latest value ambiguous, so the read is checked only if the
        // crash has cleared the other client's pending write.
        assert_eq!(
            fixture.checker.untested_reason(QuorumInvariant::ReadsLatestWrite).is_none(),
            crashes
        );
    }
}

#[test]
fn sibling_dropped_without_successor_is_lost() {
    let mut fixture = CheckerFixture::with_quorum(strict(2));
    (0..2).for_each(|node| fixture.store_record(node));
    fixture.acknowledge(2, 0);
    let mut other = Cells::default();
    let cell = Cell { version: Version::min_at(9), value: Value::Text("w".into()) };
    other.apply(fixture.cells.context(), Dot { actor: Actor(6), counter: 1 }, cell);
    // The new value's context covers the original, but no coordinator reported such a write.
    fixture.cells = Rc::new(other);
    (0..2).for_each(|node| fixture.store_record(node));
    assert!(!fixture.is_durable());
}

/// A write acknowledged at W = 2, which a read at R = 2 must observe.
fn acknowledged_write() -> CheckerFixture {
    let mut fixture = CheckerFixture::with_quorum(strict(2));
    (0..3).for_each(|node| fixture.store_record(node));
    fixture.acknowledge(2, 0);
    fixture
}

fn read_empty(fixture: &mut CheckerFixture) {
    fixture.emit(
        OTHER_CLIENT,
        &QuorumEvent::ReadInvoked { op: 5, key: Key::new("x"), read_quorum: 2 },
    );
    fixture.emit(
        OTHER_CLIENT,
        &QuorumEvent::ReadCompleted { op: 5, versions: Rc::from([]), live_count: 0, copies: 2 },
    );
}

/// All replicas purge the record, and the write is then coordinated again. The checker must still
/// recognize its dot as acknowledged, and so report the empty read as stale.
#[test]
fn duplicate_of_acked_write_does_not_excuse_stale_read() {
    for is_duplicate in [true, false] {
        let mut fixture = acknowledged_write();
        let record = Record { key: Key::new("x"), cells: fixture.cells.clone() };
        (0..3).for_each(|node| fixture.emit(node, &QuorumEvent::TombstonePurged(record.clone())));
        if !is_duplicate {
            // A different dot makes this a new, unacknowledged write. While it may still take
            // effect, the latest value is ambiguous, so the empty read is not reported.
            fixture.dot.actor = Actor(6);
        }
        fixture.coordinate_write(1, Some(VersionVector::default()));
        read_empty(&mut fixture);
        assert_eq!(fixture.checker.holds(QuorumInvariant::ReadsLatestWrite), !is_duplicate);
    }
}

/// A `LOCAL_QUORUM` write to six replicas, of which the last three are local.
fn local_quorum_write(storing_nodes: impl Iterator<Item = u32>) -> CheckerFixture {
    let mut fixture = CheckerFixture::with_quorum(strict(2));
    fixture.checker = QuorumChecker::default();
    fixture.replicas = (0..6).map(NodeId).collect();
    fixture.begin_write(strict(2));
    storing_nodes.for_each(|node| fixture.store_record(node));
    let replicas = (3..6).map(NodeId).collect();
    fixture.emit(WRITER, &QuorumEvent::LocalQuorumUsed { op: 1, replicas });
    fixture.acknowledge(2, 0);
    fixture
}

#[test]
fn local_quorums_intersect_within_region() {
    // `region` holds the replicas of a local read, or `None` for a global one. Only a read in the
    // writer's region must see the write, so only its empty result is checked and found stale.
    for (region, stale_reads) in [(None, 0), (Some(0..3), 0), (Some(3..6), 1)] {
        let mut fixture = local_quorum_write(3..5);
        assert!(fixture.is_durable(), "{}", fixture.checker.summary(QuorumInvariant::Durability));
        fixture.emit(
            OTHER_CLIENT,
            &QuorumEvent::ReadInvoked { op: 5, key: Key::new("x"), read_quorum: 2 },
        );
        if let Some(region) = region {
            let replicas = region.map(NodeId).collect();
            fixture.emit(OTHER_CLIENT, &QuorumEvent::LocalQuorumUsed { op: 5, replicas });
        }
        fixture.emit(
            OTHER_CLIENT,
            &QuorumEvent::ReadCompleted { op: 5, versions: Rc::from([]), live_count: 0, copies: 2 },
        );
        assert_eq!(
            (fixture.checker.coverage().checked_reads, fixture.checker.coverage().stale_reads),
            (stale_reads, stale_reads)
        );
    }
    // Node 3 restarts empty, which leaves one copy among three local replicas. A read of two need
    // not include that copy, so it is not checked.
    let mut fixture = local_quorum_write(3..5);
    let (records, hints, replicas_by_record) = (Rc::from([]), Rc::from([]), Rc::from([]));
    fixture.emit(
        3,
        &QuorumEvent::Booted(Box::new(BootState {
            records,
            hints,
            replicas_by_record,
            needs_rebuild: false,
        })),
    );
    fixture.emit(
        OTHER_CLIENT,
        &QuorumEvent::ReadInvoked { op: 5, key: Key::new("x"), read_quorum: 2 },
    );
    let replicas = (3..6).map(NodeId).collect();
    fixture.emit(OTHER_CLIENT, &QuorumEvent::LocalQuorumUsed { op: 5, replicas });
    fixture.emit(
        OTHER_CLIENT,
        &QuorumEvent::ReadCompleted { op: 5, versions: Rc::from([]), live_count: 0, copies: 2 },
    );
    assert_eq!(fixture.checker.coverage().checked_reads, 0);
}

#[test]
fn remote_copies_do_not_count_for_local_quorum() {
    assert!(
        !local_quorum_write(2..4).is_durable(),
        "only one of the two copies is in the local region"
    );
    assert!(!local_quorum_write(0..2).is_durable(), "both copies are in the remote region");
}
