//! Changes and removes parts during a run.
//!
//! A *deployment* is a part with its options, as in `cache posts, ttl 1s`. Nodes learn of
//! deployments from announcements, which the network may delay. The list of deployments therefore
//! only grows, so that a node can catch up from any announcement. A change appends a deployment
//! that combines the old options with the new ones, and a removal appends a *tombstone*, which does
//! nothing. Either one *retires* the earlier deployment of that kind and name.
//!
//! A retired part is offered no more statements, but still gets its results, messages and timers.
//! For example, a removed cache answers the reads that it has begun, and a removed buffer flushes
//! the increments that it has acknowledged. Its observer goes on checking that work.
//!
//! Invariant: a part can be retired only if, once it has finished the work that it began,
//! statements find all their data without it. That holds for a cache, but not for `salt`, which has
//! moved data.

use crate::kind::join_tokens;
use crate::{
    ClusterOptions, Deployment, KINDS, Observation, Observer, Part, PartContext, PartKind,
    PartSpec, Status, Tables, Verdict,
};
use alloc::{boxed::Box, format, rc::Rc, string::String, vec::Vec};
use shardlab_base::Time;
use shardlab_base::number::Number;
use shardlab_base::text::token::tokenize;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_runtime::lab::EventMeta;

impl PartKind {
    /// The reason why a part of this kind must stay until the end of the run, if there is one.
    #[must_use]
    pub fn removal_obstacle(&self) -> Option<&'static str> {
        match self.command.keyword {
            "cache" | "buffer" | "retry" | "throttle" | "pool" | "users" | "detect" | "expire" => {
                None
            }
            "salt" | "copy" | "standby" | "migrate-column" | "follow-user" => {
                Some("statements rely on it to find and update the data that it has moved")
            }
            "saga" | "consumer" | "backup" => Some("its unfinished work would be abandoned"),
            "retention" => Some("a restarted worker would drop partitions by the old policy"),
            "residency" => Some("its rule also covers the copies that were made earlier"),
            "egress" => Some("a run has only one price list for each region"),
            _ => Some("its checks assume that it keeps its settings until the end"),
        }
    }

    /// The reason why the options of a part of this kind cannot change, if there is one.
    #[must_use]
    pub fn change_obstacle(&self) -> Option<&'static str> {
        match self.command.keyword {
            "pool" => Some("open transactions hold the connections of the old pool"),
            _ => self.removal_obstacle(),
        }
    }
}

/// A `change-part` or `remove-part` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    /// The index of the part's kind in `KINDS`.
    layer: usize,
    name: Rc<str>,
    /// The first words of the options that are replaced or dropped. Empty for a removal.
    named: Vec<String>,
    /// The text of each option that is set, such as `ttl 5s`.
    new_options: Vec<String>,
}

impl Revision {
    /// Parses `cache posts` after `remove-part`.
    pub fn parse_removal(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        Self::parse_target(reader, "removed", PartKind::removal_obstacle)
    }

    /// Parses `cache posts, ttl 5s, no leases` after `change-part`. `apply` checks the values.
    pub fn parse_change(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let mut revision = Self::parse_target(reader, "changed", PartKind::change_obstacle)?;
        let options = KINDS[revision.layer].options;
        let keywords: Vec<&str> = options.iter().map(|option| option.keyword).collect();
        while reader.accept(",") {
            let is_dropped = reader.accept("no");
            let start = reader.position();
            revision.named.push(reader.one_of(&keywords)?.into());
            if !is_dropped {
                while reader.peek().is_some_and(|token| token.raw != ",") {
                    reader.next_token();
                }
                revision
                    .new_options
                    .push(join_tokens(&reader.line().tokens[start..reader.position()]));
            }
        }
        if revision.named.is_empty() {
            return reader.expected_next("a comma and an option to change");
        }
        Ok(revision)
    }

    fn parse_target(
        reader: &mut Reader<'_, '_>,
        action: &str,
        obstacle: fn(&PartKind) -> Option<&'static str>,
    ) -> ParseResult<Self> {
        let expected = "a part, such as `cache posts`";
        let keyword = reader.word(expected)?;
        let Some(layer) = KINDS.iter().position(|kind| kind.command.keyword == keyword) else {
            return reader.expected(expected);
        };
        if let Some(reason) = obstacle(&KINDS[layer]) {
            return reader.fail(format!("`{keyword}` cannot be {action} during a run: {reason}"));
        }
        let name = reader.word("the part's name")?.into();
        Ok(Self { layer, name, named: Vec::new(), new_options: Vec::new() })
    }

    /// The part's keyword and name, as in `cache posts`.
    #[must_use]
    pub fn label(&self) -> String {
        format!("{} {}", KINDS[self.layer].command.keyword, self.name)
    }

    #[must_use]
    pub fn targets(&self, part: &Deployment) -> bool {
        self.layer == part.layer && self.name == part.name
    }

    /// The deployment that retires `current`, or the error in the merged options.
    pub fn apply(&self, current: &Deployment) -> Result<Deployment, String> {
        if self.named.is_empty() {
            return Ok(Deployment {
                layer: self.layer,
                name: Rc::clone(&self.name),
                text: format!("remove-part {}", self.label()).into(),
                spec: Rc::new(Tombstone),
                is_tombstone: true,
            });
        }
        // Parse the merged command like a new one, so that each kind validates its own options.
        let text = self.merge(&current.text);
        let (lines, mut diagnostics) = (tokenize(&text), Vec::new());
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        reader.next_token();
        let parsed = Deployment::parse(current.kind().command.keyword, &mut reader);
        reader.finish();
        match diagnostics.into_iter().find(|diagnostic| !diagnostic.is_warning) {
            Some(error) => Err(error.message),
            None => parsed.ok().flatten().ok_or_else(|| format!("`{text}` is not valid")),
        }
    }

    /// The command `current`, with the new options in the place of the named ones. For example,
    /// `ttl 5s, no leases` turns `cache t, ttl 1s, leases, coalesce` into
    /// `cache t, coalesce, ttl 5s`.
    fn merge(&self, current: &str) -> String {
        let lines = tokenize(current);
        let mut items = Vec::from([self.label()]);
        for option in lines[0].tokens.split(|token| token.raw == ",").skip(1) {
            if option.first().is_some_and(|first| self.named.iter().all(|word| word != first.raw)) {
                items.push(join_tokens(option));
            }
        }
        items.extend_from_slice(&self.new_options);
        items.join(", ")
    }
}

/// The deployments that are neither retired nor tombstones.
pub(crate) fn in_force(all: &[Rc<Deployment>]) -> Vec<&Deployment> {
    let mut parts: Vec<&Deployment> = Vec::new();
    for deployment in all {
        parts.retain(|earlier| !earlier.is_same_part(deployment));
        if !deployment.is_tombstone {
            parts.push(deployment);
        }
    }
    parts
}

/// The settings and the observer of a removal, neither of which does anything.
#[derive(Clone, Debug)]
struct Tombstone;

impl PartSpec for Tombstone {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn start(self: Rc<Self>, _: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        None
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(Self)
    }
}

impl Observer for Tombstone {
    fn observe(&mut self, _: EventMeta, _: Observation<'_>) {}

    fn metric(&self, _: &str, _: Time) -> Option<Number> {
        None
    }

    fn verdict(&self, _: &str, _: Tables<'_>) -> Option<Verdict> {
        None
    }

    fn status(&self, _: Time) -> Status {
        Status::new()
    }
}
