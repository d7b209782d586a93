//! Parses cluster options such as `5 machines, 3 groups, 10 shards, 3 replicas`.

use super::configuration::SHARDS_MAX;
use super::region::merge::Limits;
use super::region::plan::{EVENS, Even, Policy};
use super::store::Manner;
use super::way::{WAYS, Way};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Span;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{Read, Reader};

pub const MACHINES_MAX: u64 = 100;
const GROUPS_MAX: u64 = 100;
const REPLICAS_MAX: u64 = 9;
const REGIONS_MAX: u64 = 500;
const SHORTEST: Span = Span::millis(5);

pub(super) const NO_VERSIONS: &str =
    "A snapshot needs old versions. Such as: shards 3 regions, versions 5s";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub machines: u32,
    pub groups: u32,
    pub shards: u32,
    /// Range sharding instead of hash sharding.
    pub by_range: bool,
    is_counted: bool,
    pub limits: Limits,
    pub even: Option<Even>,
    pub replicas: u32,
    pub controllers: u32,
    pub poll: Span,
    pub way: Way,
    /// Verify migrations by checksum.
    pub verifies: bool,
    /// Log size that triggers a snapshot.
    pub log_bytes: u64,
    /// Consecutive timeouts that open a client's circuit breaker.
    pub breaker: Option<u32>,
    /// `None` disables MVCC.
    pub versions: Option<Span>,
    pub reads: Option<Span>,
    /// Hold or forward requests for migrating shards instead of rejecting them.
    pub forwards: bool,
    /// Workload puts per million that become two-key transactions.
    pub pairs: u32,
    pub lock_ttl: Span,
}

/// Reads `snapshot`, or `snapshot 2s ago`.
pub(super) fn snapshot(reader: &mut Reader<'_, '_>) -> Read<Span> {
    if !reader.accept("snapshot") {
        return reader.refuse(String::from("Such as: reads snapshot, or: reads snapshot 2s ago"));
    }
    if reader.peek().is_none_or(|token| token.raw == ",") {
        return Ok(Span::ZERO);
    }
    let ago = reader.time("how long ago, such as 2s ago")?;
    reader.accept("ago");
    Ok(ago)
}

const LIMITS: Limits =
    Limits { bytes: 64 << 10, load: 100, small: 16 << 10, calm: Span::seconds(3) };

impl Default for Spec {
    fn default() -> Self {
        Self {
            machines: 5,
            groups: 3,
            shards: 10,
            by_range: false,
            is_counted: false,
            limits: LIMITS,
            even: None,
            replicas: 3,
            controllers: 3,
            poll: Span::millis(100),
            way: Way::default(),
            verifies: false,
            log_bytes: 64 << 10,
            breaker: None,
            versions: None,
            reads: None,
            forwards: false,
            pairs: 0,
            lock_ttl: Span::seconds(1),
        }
    }
}

impl Spec {
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        match reader.ahead() {
            "poll" => {
                reader.take();
                reader.accept("every");
                self.poll = reader.time("how often machines ask for a new configuration")?;
                if self.poll < SHORTEST {
                    return reader.refuse(format!("No more often than every {SHORTEST}."));
                }
            }
            "moves" | "move" => {
                reader.take();
                let word = reader.ahead();
                let Some((way, ..)) = WAYS.iter().find(|(_, known, _)| *known == word) else {
                    let words: Vec<&str> = WAYS.iter().map(|(_, word, _)| *word).collect();
                    return reader
                        .refuse(format!("Shards move by: moves {}.", words.join(", moves ")));
                };
                self.way = *way;
                reader.take();
            }
            "verify" => {
                reader.take();
                self.verifies = true;
            }
            "snapshot" | "snapshots" => {
                reader.take();
                reader.accept("every");
                self.log_bytes = reader.bytes("how large the log may grow", 1_000_000_000)?;
                if self.log_bytes < 100 {
                    return reader.refuse(String::from("A log of less than 100B holds nothing."));
                }
            }
            "forward" => {
                reader.take();
                self.forwards = true;
            }
            "pairs" => {
                reader.take();
                self.pairs = reader.share("how many puts write two keys")?;
            }
            "lock-ttl" => {
                reader.take();
                self.lock_ttl = reader.time("how long a lock may stand")?;
            }
            "versions" => {
                reader.take();
                self.versions = Some(reader.time("how long old versions are kept, such as 5s")?);
            }
            "reads" => {
                reader.take();
                reader.accept("by");
                self.reads = Some(snapshot(reader)?);
            }
            "breaker" => {
                reader.take();
                let what = "after how many timeouts in a row a client stops asking a group";
                self.breaker = Some(reader.count(what, 1, 1_000)? as u32);
            }
            "split-size" => {
                reader.take();
                self.limits.bytes =
                    reader.bytes("how large a region may be before it is cut", 1_000_000_000)?;
                self.limits.small = self.limits.bytes / 4;
            }
            "split-load" => {
                reader.take();
                if !reader.line().tokens.iter().any(|it| matches!(it.raw, "region" | "regions")) {
                    reader.remark(String::from("Hashed shards are never cut. Regions are: shards 1 region, split-load 100/s"));
                }
                let what = "how busy a region may be before it is cut, such as 100/s";
                self.limits.load = (reader.amount(what, Unit::Rate)? / 1_000_000).max(1);
            }
            "balance" => {
                reader.take();
                let word = reader.ahead();
                let Some((even, _)) = EVENS.iter().find(|(_, known)| *known == word) else {
                    return reader.refuse(String::from(
                        "Shards are spread by: balance load, balance count, balance size, balance apart, balance off.",
                    ));
                };
                self.even = Some(*even);
                reader.take();
            }
            _ => return self.number(reader),
        }
        Ok(())
    }

    /// Reads `5 machines` and the like.
    fn number(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        let is_word = reader.ahead().starts_with(char::is_alphabetic);
        let count = if is_word {
            0
        } else {
            reader.count("a number of machines, or an option", 0, 1_000_000)?
        };
        let what = reader.ahead();
        if let "shards" | "shard" | "regions" | "region" = what {
            let by_range = what.starts_with("region");
            if self.is_counted && by_range != self.by_range {
                return reader.refuse(String::from(
                    "Keys are spread over shards by their hashes, or over regions by their order. Say one of both.",
                ));
            }
            (self.is_counted, self.by_range) = (true, by_range);
        }
        reader.take();
        let (number, most) = match what {
            "machines" | "machine" | "nodes" | "node" => (&mut self.machines, MACHINES_MAX),
            "groups" | "group" => (&mut self.groups, GROUPS_MAX),
            "shards" | "shard" => (&mut self.shards, SHARDS_MAX),
            "regions" | "region" => (&mut self.shards, REGIONS_MAX),
            "replicas" | "replica" => (&mut self.replicas, REPLICAS_MAX),
            "controllers" | "controller" => (&mut self.controllers, REPLICAS_MAX),
            other => {
                return reader.refuse(format!(
                    "\"{other}\" is nothing that a sharded store has. It has: machines, groups, shards, regions, \
                     replicas, controllers, poll 100ms, moves catch-up, verify, forward, versions 5s, reads snapshot, pairs 30%, lock-ttl 1s, snapshot every 64kB, breaker 3, timeout, deadline."
                ));
            }
        };
        if !(1..=most).contains(&count) {
            return reader
                .refuse(format!("A sharded store has 1 to {most} {what}, such as: 3 {what}"));
        }
        *number = count as u32;
        Ok(())
    }

    /// `None` if the controller makes no automatic decisions.
    #[must_use]
    pub fn policy(&self) -> Option<Policy> {
        let even = self.even.unwrap_or(if self.by_range { Even::Load } else { Even::Off });
        let decides = self.by_range || even != Even::Off;
        decides.then_some(Policy { limits: self.limits, even })
    }

    #[must_use]
    pub fn manner(&self) -> Manner {
        let is_apart = self.even == Some(Even::Apart);
        Manner { versions: self.versions, forwards: self.forwards, is_apart }
    }

    pub fn check(&self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if self.versions.is_some() && !self.by_range {
            return reader.refuse(String::from(
                "Only regions keep versions. Such as: 3 regions, versions 5s",
            ));
        }
        if self.reads.is_some() && self.versions.is_none() {
            return reader.refuse(String::from(NO_VERSIONS));
        }
        if self.replicas > self.machines {
            return reader.refuse(format!(
                "{} replicas of a group need as many machines, and there are {}.",
                self.replicas, self.machines
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Spec, String> {
        let lines = shardlab_base::text::token::lines(text);
        let mut problems = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut problems);
        let mut spec = Spec::default();
        let mut done = spec.option(&mut reader);
        while done.is_ok() && reader.accept(",") {
            done = spec.option(&mut reader);
        }
        match done.and_then(|()| spec.check(&mut reader)) {
            Ok(()) => Ok(spec),
            Err(_) => Err(problems.remove(0).message),
        }
    }

    #[test]
    fn what_is_said_is_what_is_built() {
        let spec = read("4 machines, 2 groups, 12 shards, 1 replica, 1 controller, poll 20ms")
            .expect("it reads");
        assert_eq!((spec.machines, spec.groups, spec.shards), (4, 2, 12));
        assert_eq!((spec.replicas, spec.controllers, spec.poll), (1, 1, Span::millis(20)));
    }

    #[test]
    fn regions_are_spread_by_their_load_unless_the_text_says_otherwise() {
        let policy = |text| read(text).expect("it reads").policy();
        assert_eq!(policy("10 shards"), None);
        assert_eq!(policy("10 shards, balance count").map(|it| it.even), Some(Even::Count));
        assert_eq!(policy("1 region").map(|it| it.even), Some(Even::Load));
        let own = policy("balance off, 1 region, split-size 40kB, split-load 50/s");
        let own = own.expect("regions are cut");
        assert_eq!((own.even, own.limits.load), (Even::Off, 50));
        assert_eq!((own.limits.bytes, own.limits.small), (40_000, 10_000));
        assert!(read("balance weight").is_err_and(|why| why.contains("balance load")));
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        let refused = |text| read(text).map(|_| ()).unwrap_err();
        assert!(refused("2 machines").contains("need as many machines"));
        assert!(refused("0 shards").contains("1 to 1000"));
        assert!(refused("5 vnodes").contains("nothing that a sharded store has"));
        assert!(refused("foo").contains("It has: machines"));
        assert!(refused("versions 1s").contains("Only regions"));
        assert!(refused("1 region, reads snapshot 1s ago").contains("needs old versions"));
        assert!(refused("poll 1ms").contains("No more often"));
        assert!(refused("10 shards, 2 regions").contains("Say one of both"));
    }
}
