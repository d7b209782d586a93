//! A population of users, whose statements enter the database at a gateway of their region.
//!
//! The part runs on `clients`, and labels each matching statement with a region unless an earlier
//! population has done so. Users can travel: given several regions, they spend `stay` in each and
//! then start over. A transaction block remains in the region where it began.
//!
//! For example, `users visitors, in east, matching "posts"` sends each statement that mentions
//! `posts` through a gateway in `east`. The crate root defines *part*, *gateway* and `clients`.

use crate::bugs::PartBug;
use crate::geography::RegionId;
use crate::kind::{BackgroundWork, option_help};
use crate::{
    Call, ClusterOptions, Observation, Observer, Part, PartContext, PartKind, PartSpec, Payload,
    Status, StatusLine, Tables, Verdict, unhandled_option,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::Number;
use shardlab_base::text::{MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, Time, command_doc};
use shardlab_runtime::lab::{BugDoc, EventMeta};
use shardlab_sql::parse::scanner::{Syntax, scan};

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "users",
        "send the workload's statements through the gateways of a region",
        "users visitors, in east"
    ),
    title: "Users in a region",
    example: "users visitors, in east",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("in", "the users' region, or several that they visit in turn", "in east"),
        option_help!("stay", "time spent in each region", "stay 5s"),
        option_help!(
            "matching",
            "only the statements that contain this text",
            "matching \"posts\""
        ),
    ],
    metrics: &[MetricDoc::count(
        "user-requests",
        "statements sent by users in a region",
        "users sent {count} statement[s]",
    )],
    invariants: &[],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::IgnoreUserRegion,
        keyword: "ignore-user-region",
        help: "a user's statements go to any gateway, even one in another region",
    }],
    parse,
};

/// The settings of a `users` command.
#[derive(Debug)]
struct UsersSpec {
    /// The names of the regions that the users visit in turn.
    itinerary: Vec<String>,
    /// The time that the users spend in each region.
    stay: Duration,
    /// The text that a statement must contain. An empty pattern matches every statement.
    pattern: String,
}

fn parse(_: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec =
        UsersSpec { itinerary: Vec::new(), stay: Duration::seconds(5), pattern: String::new() };
    while reader.accept(",") {
        match reader.one_of(&["in", "stay", "matching"])? {
            "in" => spec.itinerary = reader.names("a region")?,
            "stay" => spec.stay = reader.duration("a time in each region")?,
            "matching" => spec.pattern = reader.text("a part of a statement")?.into(),
            other => return unhandled_option(other, reader),
        }
    }
    if spec.itinerary.is_empty() {
        return reader.fail(format!("users need a region, as in `{}`", KIND.example));
    }
    if spec.stay == Duration::ZERO {
        return reader.fail("`stay` must be positive".into());
    }
    Ok(Rc::new(spec))
}

impl UsersSpec {
    /// Whether a statement contains the pattern, either as it is written or apart from comments,
    /// spacing, quoting and the case of keywords.
    fn matches(&self, sql: &str) -> bool {
        let canonical = |text: &str| -> String {
            let values = scan(text)
                .map(|token| token.name().unwrap_or_else(|| token.value(Syntax::Postgres)));
            values.map(|value| format!(" {value}")).collect()
        };
        if sql.contains(&self.pattern) {
            return true;
        }
        // A pattern that is only a comment has an empty canonical form, which would match any
        // statement.
        let pattern = canonical(&self.pattern);
        !pattern.is_empty() && canonical(sql).contains(&pattern)
    }

    /// The position in the itinerary, which begins with the run and repeats.
    fn stop_at(&self, now: Time) -> usize {
        let completed_stays = now.0 / self.stay.0;
        (completed_stays % self.itinerary.len() as u64) as usize
    }
}

impl PartSpec for UsersSpec {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_client() {
            return None;
        }
        let regions =
            self.itinerary.iter().map(|name| entry_region(name, cx)).collect::<Option<_>>()?;
        Some(Box::new(Users { spec: self, regions }))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(UsersObserver { spec: self, requests: 0 })
    }
}

/// Resolves a region's name, and raises an alert if users cannot enter the database there.
fn entry_region(name: &str, cx: &mut PartContext<'_>) -> Option<RegionId> {
    let (region, config) = (cx.find_region(name)?, cx.config);
    if config.gateways.iter().all(|gateway| config.geography.region_of(*gateway) != Some(region)) {
        cx.report_error(format!("users in {name} need a gateway there"));
    } else if config.geography.region_of(config.clients).is_some_and(|other| other != region) {
        cx.report_error(format!("users in {name} need `clients` to be in no other region"));
    }
    Some(region)
}

/// The part's state on `clients`.
#[derive(Clone, Debug)]
struct Users {
    spec: Rc<UsersSpec>,
    /// The resolved regions of the itinerary.
    regions: Vec<RegionId>,
}

impl Part for Users {
    fn on_call(&mut self, mut call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        if call.region.is_none() && !call.in_block && self.spec.matches(&call.sql) {
            let stop = self.spec.stop_at(cx.now());
            if !cx.config.has_bug(PartBug::IgnoreUserRegion) {
                call.region = Some(self.regions[stop]);
            }
            cx.trace(UserRequest(self.spec.itinerary[stop].clone()));
        }
        Some(call)
    }
}

/// The trace event for a statement that was assigned to the named region.
#[derive(Debug)]
struct UserRequest(String);

impl Payload for UserRequest {
    fn kind(&self) -> &'static str {
        "user request"
    }

    fn describe(&self) -> String {
        format!("sends a statement for a user in {}", self.0)
    }
}

/// Counts the statements that the population has sent. The part has no invariant of its own.
#[derive(Clone, Debug)]
struct UsersObserver {
    spec: Rc<UsersSpec>,
    requests: u64,
}

impl Observer for UsersObserver {
    fn observe(&mut self, _: EventMeta, observation: Observation<'_>) {
        self.requests += u64::from(matches!(observation, Observation::Own(_)));
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        (keyword == "user-requests").then(|| Number::count(self.requests))
    }

    fn verdict(&self, _: &str, _: Tables<'_>) -> Option<Verdict> {
        None
    }

    fn status(&self, now: Time) -> Status {
        vec![
            StatusLine::new("Now in", self.spec.itinerary[self.spec.stop_at(now)].clone()),
            StatusLine::new("Requests", Number::count(self.requests).format()),
        ]
    }
}
