//! Per-node ID generation.

use super::kind::Kind;
use super::layout::{Parts, Role, low, pack, width};
use shardlab_base::Rng;
use shardlab_base::hash::tagged;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Backwards {
    /// Fail until the clock catches up.
    Refuse = 0,
    /// Wait until the clock catches up.
    Wait = 1,
    /// Use the clock anyway, risking duplicates.
    Trust = 2,
}

impl Backwards {
    /// Each policy with its scenario keyword and description.
    pub const ALL: [(Self, &'static str, &'static str); 3] = [
        (Self::Refuse, "refuse", "no id while a clock shows less than it did"),
        (Self::Wait, "wait", "ids wait until a clock that went back has caught up"),
        (Self::Trust, "trust", "a clock that went back is believed"),
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The clock moved back by this many milliseconds.
    ClockBack(u64),
    /// Retry at this time, in Unix milliseconds.
    Wait(u64),
    /// The counter, or this millisecond's random component, is exhausted.
    Full,
    /// The time is out of range for the scheme.
    Time,
    /// The node number is out of range for the scheme.
    Node,
}

tagged!(Refusal {
    0 ClockBack(a),
    1 Wait(a),
    2 Full,
    3 Time,
    4 Node,
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Maker {
    kind: Kind,
    node: u64,
    backwards: Backwards,
    /// Timestamp of the last ID, in milliseconds since the scheme's epoch.
    last: Option<u64>,
    /// The sequence counter. Snowflake schemes reset it every millisecond.
    count: u64,
    /// `count` at the start of the millisecond, to detect wraparound.
    first: u64,
    random: u128,
}

impl Maker {
    #[must_use]
    pub const fn new(kind: Kind, node: u64, backwards: Backwards) -> Self {
        Self { kind, node, backwards, last: None, count: 0, first: 0, random: 0 }
    }

    /// Restores the counter of a counter-based scheme. Time-based schemes are unaffected.
    #[must_use]
    pub const fn behind(mut self, given: u64) -> Self {
        if matches!(self.kind, Kind::Increment | Kind::Composite) {
            self.count = given;
        }
        self
    }

    /// A generator whose last ID was `id`.
    #[must_use]
    pub fn after(kind: Kind, id: u128) -> Self {
        let parts = kind.parts(id);
        let mut maker = Self::new(kind, parts.node, Backwards::Refuse);
        maker.last = Some(parts.time);
        maker.count = parts.sequence;
        maker.first = if kind == Kind::Instagram { parts.sequence } else { 0 };
        maker.random = parts.random;
        maker
    }

    #[must_use]
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    /// `now` is the local clock, in Unix milliseconds.
    pub fn make(&mut self, now: u64, rng: &mut Rng) -> Result<u128, Refusal> {
        let fields = self.kind.fields();
        let nodes = self.kind.nodes();
        if nodes > 0 && self.node >= nodes {
            return Err(Refusal::Node);
        }
        let mut parts = Parts { node: self.node, ..Parts::default() };
        match self.kind {
            Kind::Increment | Kind::Composite => {
                let room = width(fields, |role| role == Role::Sequence);
                let next = self.count.checked_add(1).ok_or(Refusal::Full)?;
                if low(u128::from(next), room) != u128::from(next) {
                    return Err(Refusal::Full);
                }
                self.count = next;
                parts.sequence = next;
            }
            Kind::Uuid4 => parts.random = wide(rng),
            Kind::Uuid7 | Kind::Ulid => {
                let time = self.time(now)?;
                let room = width(fields, |role| role == Role::Random);
                // If the clock stalls or regresses, keep the timestamp and increment the random
                // bits.
                parts.time = self.last.map_or(time, |last| last.max(time));
                parts.random = if self.last.is_none_or(|last| time > last) {
                    low(wide(rng), room)
                } else if self.random == low(u128::MAX, room) {
                    return Err(Refusal::Full);
                } else {
                    self.random + 1
                };
                self.random = parts.random;
                self.last = Some(parts.time);
            }
            Kind::Snowflake | Kind::Discord | Kind::Instagram => {
                parts.time = self.time(now)?;
                parts.sequence = self.turn(parts.time)?;
                self.last = Some(parts.time);
            }
        }
        Ok(pack(fields, parts))
    }

    /// Fails if the result does not fit the timestamp field.
    fn time(&self, now: u64) -> Result<u64, Refusal> {
        let room = width(self.kind.fields(), |role| matches!(role, Role::Time(_)));
        let time = now.checked_sub(self.kind.epoch().unwrap_or(0)).ok_or(Refusal::Time)?;
        if time >> room == 0 { Ok(time) } else { Err(Refusal::Time) }
    }

    fn turn(&mut self, time: u64) -> Result<u64, Refusal> {
        let room = width(self.kind.fields(), |role| role == Role::Sequence);
        let epoch = self.kind.epoch().unwrap_or(0);
        // Instagram uses a database sequence, which never resets.
        let goes_on = self.kind == Kind::Instagram;
        match self.last {
            Some(last) if time < last && self.backwards != Backwards::Trust => {
                return Err(match self.backwards {
                    Backwards::Refuse => Refusal::ClockBack(last - time),
                    Backwards::Wait | Backwards::Trust => Refusal::Wait(epoch + last),
                });
            }
            Some(last) if time == last => {
                let next = self.count.wrapping_add(1);
                if next.wrapping_sub(self.first) >> room != 0 {
                    return Err(Refusal::Wait(epoch + time + 1));
                }
                self.count = next;
            }
            Some(_) | None => {
                self.count = if goes_on { self.count.wrapping_add(1) } else { 0 };
                self.first = self.count;
            }
        }
        Ok(low(u128::from(self.count), room) as u64)
    }
}

fn wide(rng: &mut Rng) -> u128 {
    u128::from(rng.bits()) << 64 | u128::from(rng.bits())
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    const NOW: u64 = 1_700_000_000_000;

    fn rng() -> Rng {
        Rng::derive(1, 1)
    }

    #[test]
    fn a_machine_makes_4096_snowflakes_a_millisecond_and_then_waits() {
        let mut maker = Maker::new(Kind::Snowflake, 5, Backwards::Refuse);
        let mut rng = rng();
        let made: Vec<u128> = (0..4_096).map_while(|_| maker.make(NOW, &mut rng).ok()).collect();
        assert_eq!(made.len(), 4_096);
        assert!(made.windows(2).all(|pair| pair[1] == pair[0] + 1));
        assert_eq!(maker.make(NOW, &mut rng), Err(Refusal::Wait(NOW + 1)));
        let next = maker.make(NOW + 1, &mut rng).unwrap();
        assert_eq!(Kind::Snowflake.parts(next).sequence, 0);
        assert_eq!(Kind::Snowflake.made_by(next), Some(5));
        assert_eq!(Kind::Snowflake.made_at(next), Some(NOW + 1));
    }

    #[test]
    fn instagrams_sequence_goes_round_and_holds_1024_a_millisecond() {
        let mut maker = Maker::new(Kind::Instagram, 1_341, Backwards::Refuse);
        let mut rng = rng();
        maker.make(NOW - 1, &mut rng).unwrap();
        let mut made: Vec<u128> =
            (0..1_024).map_while(|_| maker.make(NOW, &mut rng).ok()).collect();
        assert_eq!(maker.make(NOW, &mut rng), Err(Refusal::Wait(NOW + 1)));
        made.sort_unstable();
        made.dedup();
        assert_eq!(made.len(), 1_024);
    }

    #[test]
    fn a_clock_that_goes_back_is_refused_waited_for_or_believed() {
        let make = |backwards| {
            let mut maker = Maker::new(Kind::Snowflake, 1, backwards);
            let mut rng = rng();
            let first = maker.make(NOW, &mut rng);
            maker.make(NOW + 7, &mut rng).unwrap();
            (first, maker.make(NOW, &mut rng))
        };
        assert_eq!(make(Backwards::Refuse).1, Err(Refusal::ClockBack(7)));
        assert_eq!(make(Backwards::Wait).1, Err(Refusal::Wait(NOW + 7)));
        let (first, again) = make(Backwards::Trust);
        assert_eq!(first, again, "the same id twice");
    }

    #[test]
    fn ids_of_one_maker_rise_though_its_clock_stands_or_goes_back() {
        for kind in [Kind::Uuid7, Kind::Ulid] {
            let mut maker = Maker::new(kind, 0, Backwards::Refuse);
            let mut rng = rng();
            let mut last = 0;
            for now in [NOW, NOW, NOW + 3, NOW - 900, NOW + 3, NOW + 4] {
                let id = maker.make(now, &mut rng).unwrap();
                assert!(id > last);
                last = id;
            }
            assert_eq!(kind.made_at(last), Some(NOW + 4));
        }
    }

    #[test]
    fn a_ulid_whose_random_part_is_full_is_refused() {
        let mut maker = Maker::new(Kind::Ulid, 0, Backwards::Refuse);
        maker.last = Some(NOW);
        maker.random = (1 << 80) - 2;
        let mut rng = rng();
        let last = maker.make(NOW, &mut rng).unwrap();
        assert_eq!(last as u16, u16::MAX);
        assert_eq!(maker.make(NOW, &mut rng), Err(Refusal::Full));
        assert!(maker.make(NOW + 1, &mut rng).is_ok());
    }

    #[test]
    fn what_does_not_fit_is_refused_and_never_cut_off() {
        let mut rng = rng();
        let mut make =
            |kind, node, now| Maker::new(kind, node, Backwards::Trust).make(now, &mut rng);
        for kind in [Kind::Snowflake, Kind::Discord, Kind::Instagram, Kind::Ulid, Kind::Uuid7] {
            assert_eq!(make(kind, 0, u64::MAX), Err(Refusal::Time));
        }
        assert_eq!(make(Kind::Snowflake, 0, 0), Err(Refusal::Time));
        assert_eq!(make(Kind::Snowflake, 1_024, NOW), Err(Refusal::Node));
        assert_eq!(make(Kind::Composite, 65_536, NOW), Err(Refusal::Node));
        for kind in [Kind::Increment, Kind::Uuid4, Kind::Composite] {
            assert!(make(kind, 9, u64::MAX).is_ok());
        }
        let mut maker = Maker::new(Kind::Composite, 0, Backwards::Trust);
        maker.count = (1 << 36) - 1;
        assert_eq!(maker.make(0, &mut rng), Err(Refusal::Full));
        let mut maker = Maker::new(Kind::Increment, 0, Backwards::Trust);
        maker.count = u64::MAX;
        assert_eq!(maker.make(0, &mut rng), Err(Refusal::Full));
    }
}
