//! The card of one replica: its role, and its request rate, lag or progress.
//!
//! Each text has several wordings, and the longest that fits is shown. For example, a leader says
//! `★ leader` above `49 requests/s` on a desktop, `★ 49/s` in a low row, and at least `★`.

use crate::palette::hue_class;
use std::cmp::Reverse;

use super::LINE_HEIGHT;
use super::grid::DETAIL_WIDTH;
use super::model::{ClusterModel, Group, Node, Note, Shard, Tone};
use super::ribbon::is_stray;
use super::scene::Card;
use super::shape::{Shape, first_fitting, inset, shortened, text_width};
use crate::point::Rect;
use crate::unit;

/// A commit needs only a majority, so a healthy follower is often behind by fewer entries.
const WARNING_LAG: u64 = 20;
/// A narrower card centers its text.
const WIDE_CARD: f64 = 84.0;

/// The part that a replica plays in its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Leader,
    /// A leader that does not know yet that it has been replaced.
    Deposed,
    Follower,
    /// A copy that a migration is still filling.
    Incoming,
    /// The machine is down, whatever role the replica had.
    Offline,
}

impl Role {
    /// The word in tooltips, which is also the CSS class.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Deposed => "deposed",
            Self::Follower => "follower",
            Self::Incoming => "incoming",
            Self::Offline => "offline",
        }
    }
}

/// One machine's copy of a shard.
pub(super) struct Replica<'m> {
    model: &'m ClusterModel,
    shard: &'m Shard,
    group: &'m Group,
    node: &'m Node,
    pub role: Role,
    /// Whether the replica has recently ended an outage by becoming the leader.
    pub has_taken_over: bool,
    /// Whether the replica led the shard until its current or recent outage.
    pub was_leader: bool,
}

impl<'m> Replica<'m> {
    /// A machine in both groups of a migration shows the copy that is in service.
    pub(super) fn find(model: &'m ClusterModel, shard: &'m Shard, node: &'m Node) -> Option<Self> {
        let has_node = |group: &&Group| group.members.contains(&node.name);
        let owner = model.owner(shard).filter(has_node);
        let group = owner.or_else(|| model.destination(shard).filter(has_node))?;
        let role = if node.is_down {
            Role::Offline
        } else if owner.is_none() {
            Role::Incoming
        } else if group.leader.as_ref() == Some(&node.name) {
            Role::Leader
        } else if group.deposed_leaders.contains(&node.name) {
            Role::Deposed
        } else {
            Role::Follower
        };
        Some(Self { model, shard, group, node, role, has_taken_over: false, was_leader: false })
    }

    /// `remark` replaces a leader's request rate.
    pub(super) fn card(&self, frame: Rect, remark: Option<&str>) -> Card {
        let radius = (frame.height.min(frame.width) / 5.0).min(7.0);
        let mut shapes = vec![Shape::rect("picture-card", frame, radius)];
        if self.has_taken_over && self.role == Role::Leader {
            shapes.push(Shape::rect("picture-takeover", inset(frame, -2.5, -2.5), radius + 2.0));
        }
        let percent = self.shard.incoming.as_ref().and_then(|copy| copy.percent);
        if let Some(percent) = percent.filter(|_| self.role == Role::Incoming) {
            let width = frame.width * percent.min(100) as f64 / 100.0;
            shapes.push(Shape::rect("picture-progress", Rect { width, ..frame }, radius));
        }
        let details = &self.shard.details;
        shapes.extend(if details.is_empty() {
            self.labels(frame, remark)
        } else {
            self.list(frame)
        });
        let tone = details.iter().map(|note| note.tone).max().unwrap_or_default();
        let (role, listing) = (self.role.name(), if details.is_empty() { "" } else { " listing" });
        let history = if self.was_leader { " was-leader" } else { "" };
        let state = self.state(f64::INFINITY, remark).text;
        Card {
            shard: self.shard.name(),
            class: format!(
                "{} {role}{listing}{history} {}",
                hue_class(self.shard.id),
                tone.class()
            ),
            description: format!(
                "Shard {} on {} ({role}) {state}",
                self.shard.id,
                self.node.label()
            ),
            shapes,
        }
    }

    fn title(&self, room: f64) -> String {
        match self.role {
            Role::Leader if self.group.members.len() == 1 => {
                first_fitting(&["only copy"], room - 4.0)
            }
            // Bold letters are wider.
            Role::Leader if self.has_taken_over && room >= 1.1 * text_width("★ new") => {
                first_fitting(&["★ new leader", "★ new"], room / 1.1)
            }
            Role::Leader if room >= 1.2 * text_width("★ leader") => "★ leader".to_owned(),
            Role::Leader => first_fitting(&["leader", "★"], room),
            Role::Deposed => first_fitting(&["☆ old leader", "☆"], room),
            Role::Follower => first_fitting(&["follower"], room),
            Role::Offline if self.was_leader => {
                let star_fits = room >= 1.2 * text_width("☆ was leader");
                let longest = if star_fits { "☆ was leader" } else { "was leader" };
                first_fitting(&[longest, "was ☆", "☆"], room)
            }
            Role::Offline => first_fitting(&["unreachable", "down", "×"], room),
            Role::Incoming => {
                let Some(copy) = &self.shard.incoming else { return String::new() };
                let percent =
                    copy.percent.map_or("…".to_owned(), |percent| format!("{percent} %"));
                first_fitting(&[&copy.phase, &percent], room)
            }
        }
    }

    /// The text that follows the title.
    fn state(&self, room: f64, remark: Option<&str>) -> Note {
        let note = |tone, wordings: &[&str]| Note::new(tone, first_fitting(wordings, room));
        let rate = self.requests_per_second();
        let brief_rate = unit::format_value(rate as f64, "/s");
        let full_rate = format!("{}/s", unit::format_value(rate as f64, "requests"));
        let lag = self.group.entries_behind.get(&self.node.name).copied();
        match (self.role, lag) {
            (Role::Offline, _) => Note::default(),
            (Role::Incoming, _) => {
                let amount = self.shard.incoming.as_ref().map_or("", |copy| &copy.amount);
                note(Tone::Neutral, &[amount])
            }
            (Role::Leader, _) => match remark {
                // `9 ms outage` still makes sense without its noun, but `no outage` does not.
                Some(remark) if remark.starts_with(char::is_numeric) => {
                    note(Tone::Neutral, &[remark, remark.trim_end_matches(" outage")])
                }
                Some(remark) => note(Tone::Neutral, &[remark]),
                // A lone scripted request is too rare to register as a rate.
                None if rate == 0
                    && self.model.shards.iter().all(|shard| shard.requests_per_second == 0) =>
                {
                    Note::default()
                }
                None if rate == 0 => note(Tone::Neutral, &["no requests", "idle"]),
                None => note(Tone::Neutral, &[&full_rate, &brief_rate]),
            },
            _ if self.group.leader.is_none() => {
                note(Tone::Waiting, &["awaits a leader", "waiting", "?"])
            }
            // Followers get requests if they serve reads.
            (_, Some(0..WARNING_LAG)) if rate > 0 => {
                note(Tone::Neutral, &[&full_rate, &brief_rate])
            }
            (_, Some(0)) => note(Tone::Neutral, &["up to date"]),
            (_, Some(lag)) => {
                let tone = if lag < WARNING_LAG { Tone::Neutral } else { Tone::Waiting };
                let full = format!("{} behind", unit::format_value(lag as f64, "entries"));
                let count = unit::count(lag as f64);
                note(tone, &[&full, &format!("{count} behind"), &format!("−{count}")])
            }
            (_, None) => Note::default(),
        }
    }

    /// Unless the lab's flows say where a shard's requests go, they all count for its leader.
    fn requests_per_second(&self) -> u64 {
        let mut flows =
            self.model.flows.iter().filter(|flow| flow.shard == Some(self.shard.id)).peekable();
        if flows.peek().is_none() && self.role == Role::Leader {
            return self.shard.requests_per_second;
        }
        flows
            .filter(|flow| flow.to == self.node.id && !is_stray(self.model, flow, self.node))
            .map(|flow| flow.requests_per_second)
            .sum()
    }

    /// The title and the state, on two lines if the card is high enough.
    fn labels(&self, frame: Rect, remark: Option<&str>) -> Vec<Shape> {
        let is_centered = frame.width < WIDE_CARD || self.role == Role::Offline;
        let area =
            inset(frame, if is_centered { 2.0 } else { (frame.width * 0.08).min(12.0) }, 0.0);
        let (align, x) = if is_centered { ("centered", area.center().x) } else { ("", area.x) };
        let y = area.center().y;
        if frame.height >= 2.0 * LINE_HEIGHT {
            let (title, state) = (self.title(area.width), self.state(area.width, remark));
            let offset = if title.is_empty() || state.text.is_empty() {
                0.0
            } else {
                (frame.height * 0.22).min(9.0)
            };
            return vec![
                Shape::text(format!("replica-role {align}"), x, y - offset, title),
                Shape::text(format!("{align} {}", state.tone.class()), x, y + offset, state.text),
            ];
        }
        // On a single line, the state says more than the role, which the card's style repeats.
        let symbol = self.title(text_width("★").min(area.width));
        let state = self.state(area.width - text_width(&symbol) - 4.0, remark);
        if state.text.is_empty() || self.role == Role::Incoming {
            return vec![Shape::text(align, x, y, self.title(area.width))];
        }
        let line = format!("{symbol} {}", state.text);
        vec![Shape::text(format!("{align} {}", state.tone.class()), x, y, line.trim())]
    }

    /// The shard's details in columns. If they do not all fit, the most severe are kept.
    fn list(&self, frame: Rect) -> Vec<Shape> {
        let area = inset(frame, if frame.width < WIDE_CARD + 16.0 { 3.0 } else { 10.0 }, 2.0);
        if area.width < 44.0 {
            return self.labels(frame, Some(""));
        }
        let columns = ((area.width / DETAIL_WIDTH) as usize).max(1);
        let max_lines = ((area.height / (LINE_HEIGHT - 2.0)) as usize).max(1);
        let mut notes = self.shard.details.clone();
        let capacity = columns * max_lines;
        if notes.len() > capacity {
            notes.sort_by_key(|note| Reverse(note.tone));
            let hidden = notes.split_off((capacity - 1).max(1)).len();
            notes.push(Note::new(Tone::Neutral, format!("{hidden} more")));
            notes.truncate(capacity);
        }
        let note_lines = notes.len().div_ceil(columns);
        let has_title = self.group.members.len() > 1 && note_lines < max_lines;
        let lines = (note_lines + usize::from(has_title)) as f64;
        let step = (area.height / lines).min(LINE_HEIGHT + 2.0);
        let mut top = area.center().y - (lines - 1.0) * step / 2.0;
        let mut shapes = Vec::new();
        let (align, left) = if columns == 1 { ("centered", area.center().x) } else { ("", area.x) };
        if has_title {
            shapes.push(Shape::text(
                format!("replica-role {align}"),
                left,
                top,
                self.title(area.width),
            ));
            top += step;
        }
        let width = area.width / columns as f64;
        for (index, Note { tone, text }) in notes.iter().enumerate() {
            let x = left + (index % columns) as f64 * width;
            let y = top + (index / columns) as f64 * step;
            shapes.push(Shape::text(
                format!("{align} {}", tone.class()),
                x,
                y,
                shortened(text, width),
            ));
        }
        shapes
    }
}
