//! Parameter sweep results: a curve per metric, a Universal Scalability Law (USL) fit, and a table
//! that links to each run. The sweep runs in a worker.

use leptos::prelude::*;
use std::time::Duration;

use super::family::Family;
use super::metrics::{bands, compared_by};
use crate::panels::worker_boundary::WorkerBoundary;
use shardlab_layout::answer::knee;
use shardlab_layout::chart::{Line, Measure, Plot};
use shardlab_layout::places::{EVENS, PLACES, SPREAD};
use shardlab_layout::scaling::{fit, told};
use shardlab_layout::yardstick::Curve;
use shardlab_ui::player::{Player, link_of};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::views::sort::Sort;
use shardlab_worker::family::{Member, Variants};

/// The idle time after an edit before the variants are run again.
const DEBOUNCE: Duration = Duration::from_millis(700);
const STEPS: u32 = 32;

fn capital(words: &str) -> String {
    let mut letters = words.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn across(varied: &str) -> &'static str {
    let known = ["rate", "clients", "nodes", "replicas", EVENS, "latency", "keys", "seed"];
    known.into_iter().find(|word| *word == varied).unwrap_or("value")
}

/// Plots one metric against the parameter, with a line per cluster.
fn plot(members: &[Member], names: &[String], varied: &str, course: Curve) -> Plot {
    let Curve(word, title, unit, scale) = course;
    let mut order: Vec<&Member> = members.iter().filter(|member| member.amount.is_some()).collect();
    order.sort_by(|a, b| a.amount.unwrap_or_default().total_cmp(&b.amount.unwrap_or_default()));
    let line = |(color, name): (usize, &String)| {
        let point = |member: &&Member| {
            let value = member.metric(word, name).map(|metric| metric.value * scale);
            (member.amount.unwrap_or_default(), value)
        };
        let name = if name.is_empty() { "measured" } else { name };
        Line { name: name.to_owned(), color, points: order.iter().map(point).collect() }
    };
    let mut lines: Vec<Line> = names.iter().enumerate().map(line).collect();
    lines.retain(|line| line.points.iter().any(|point| point.1.is_some()));
    let ends = order.first().zip(order.last()).and_then(|(low, high)| low.amount.zip(high.amount));
    // The USL models throughput as a function of concurrency.
    let scales = word == "throughput" && matches!(varied, "clients" | "nodes");
    if let Some((low, high)) = ends.filter(|_| scales) {
        let law = |line: &Line| {
            let known: Vec<_> = line.points.iter().filter_map(|(x, y)| Some((*x, (*y)?))).collect();
            let law = fit(&known)?;
            let at = |step| low + (high - low) * f64::from(step) / f64::from(STEPS);
            let points = (0..=STEPS).map(|step| (at(step), Some(law.at(at(step))))).collect();
            let name =
                if names.len() > 1 { format!("{}, law", line.name) } else { "law".to_owned() };
            // The same color, with dashes.
            Some(Line { name, color: line.color + 8, points })
        };
        let laws: Vec<Line> = lines.iter().filter_map(law).collect();
        lines.extend(laws);
    }
    let evens = course == SPREAD && varied == EVENS;
    if evens {
        // 1/sqrt(n) is a straight line on log-log axes.
        let known = order.iter().filter_map(|member| member.amount).filter(|many| *many > 0.0);
        let points = known.map(|many| (many, Some(1.0 / many.sqrt()))).collect();
        lines.push(Line { name: "theory".to_owned(), color: 8, points });
    }
    // Throughput keeps a linear axis, so that sublinear scaling is visible as a bend.
    let log = ends.is_some_and(|(low, high)| low > 0.0 && (evens || high / low >= 8.0))
        && word != "throughput";
    let known = || lines.iter().flat_map(|line| &line.points).filter_map(|point| point.1);
    let most = known().fold(0.0, f64::max);
    let least = known().filter(|value| *value > 0.0).fold(f64::MAX, f64::min);
    Plot {
        title: format!("{} by {varied}", capital(title)),
        across: Measure {
            title: across(varied),
            unit: if varied == "rate" { "/s" } else { "" },
            log,
        },
        up: Measure { title, unit, log: evens || most > least * 30.0 },
        lines,
        shades: Vec::new(),
        bands: Vec::new(),
    }
}

fn counts(plot: &Plot) -> bool {
    let mut points = plot.lines.iter().flat_map(|line| &line.points);
    points.any(|(_, value)| value.is_some_and(|value| value != 0.0))
}

/// Describes how the number of virtual nodes affects balance.
fn evened(members: &[Member], name: &str) -> Option<String> {
    let ranked = |one: &&Member, other: &&Member| {
        one.amount.partial_cmp(&other.amount).unwrap_or(core::cmp::Ordering::Equal)
    };
    let known = || members.iter().filter(|it| it.amount.is_some());
    let (low, high) = (known().min_by(ranked)?, known().max_by(ranked)?);
    let shown = |member: &Member| Some(member.metric(SPREAD.0, name)?.formatted.clone());
    Some(format!(
        "From {} to {} virtual nodes the coefficient of variation goes from {} to {}. In theory four times as many halve it.",
        low.value,
        high.value,
        shown(low)?,
        shown(high)?,
    ))
}

/// Describes how the cluster `name` scales with the parameter.
fn law(members: &[Member], name: &str, varied: &str) -> Option<String> {
    if varied == EVENS {
        return evened(members, name);
    }
    let ("clients" | "nodes") = varied else { return None };
    let point = |member: &Member| Some((member.amount?, member.metric("throughput", name)?.value));
    told(&members.iter().filter_map(point).collect::<Vec<_>>(), varied)
}

#[component]
pub fn Curves(player: Player) -> impl IntoView {
    let family = Family::default();
    let varied = player.watch_text(|session| {
        session.scenario().vary.as_ref().map_or_else(String::new, |vary| vary.word.clone())
    });
    Effect::new(move || {
        player.text.track();
        let start = move || family.start(player, Variants::Parameter);
        if let Ok(timeout) = set_timeout_with_handle(start, DEBOUNCE) {
            on_cleanup(move || timeout.clear());
        }
    });
    let names = player.watch_text(|session| {
        session.scenario().asked().map(|spec| spec.name.clone()).collect::<Vec<String>>()
    });
    let courses = Memo::new(move |_| {
        player.text.track();
        player.read(|session| match session.scenario().varies_places() {
            true => PLACES.curves,
            false => compared_by(player.labs, session).curves,
        })
    });
    let of = move |at: usize| {
        Memo::new(move |_| {
            let varied = varied.get();
            family.members.with(|members| {
                let course = courses.get()[at];
                names.with(|names| Plot {
                    bands: bands(player, names, course.0, course.3),
                    ..plot(members, names, &varied, course)
                })
            })
        })
    };
    let numbers = Memo::new(move |_| {
        family.members.with(|all| all.iter().filter(|it| it.amount.is_some()).count() > 1)
    });
    let told = Memo::new(move |_| {
        family.members.with(|members| {
            names.with(|names| {
                let time = |member: &Member, name: &String| {
                    Some((member.value.clone(), member.metric("p99", name)?.value * 1e6))
                };
                let knees = names.iter().filter_map(|name| {
                    let times: Vec<_> =
                        members.iter().filter_map(|member| time(member, name)).collect();
                    let varied = varied.get();
                    let words: Vec<_> = knee(&times, &varied)
                        .into_iter()
                        .chain(law(members, name, &varied))
                        .collect();
                    let words = Some(words.join(" ")).filter(|words| !words.is_empty())?;
                    Some(if names.len() > 1 { format!("{name}: {words}") } else { words })
                });
                knees.collect::<Vec<_>>().join(" ")
            })
        })
    });
    // Metrics that are zero in every run get no column.
    let columns = Memo::new(move |_| {
        let (courses, names) = (courses.get(), names.get());
        let each = courses
            .into_iter()
            .flat_map(|course| names.iter().map(move |name| (course, name.clone())));
        let tells = |(course, name): &(Curve, String)| {
            let counts = |member: &Member| {
                member.metric(course.0, name).is_some_and(|metric| metric.value != 0.0)
            };
            family.members.with(|members| members.iter().any(counts))
        };
        each.filter(tells).collect::<Vec<_>>()
    });
    let sort = Sort::default();
    let rows = Memo::new(move |_| {
        let (members, columns) = (family.members.get(), columns.get());
        let value = |column: usize, at: usize| {
            let found =
                columns.get(column).and_then(|(course, name)| members[at].metric(course.0, name));
            found.map_or(0.0, |metric| metric.value)
        };
        sort.rows(members.len(), &value)
            .into_iter()
            .map(|at| (at, members[at].clone()))
            .collect::<Vec<_>>()
    });
    let row = move |member: Member| {
        let (link, value) = (format!("#{}", link_of(&member.scenario)), member.value.clone());
        let cells = move || {
            let shown = |(course, name): (Curve, String)| {
                member
                    .metric(course.0, &name)
                    .map_or_else(|| "–".to_owned(), |metric| metric.formatted.clone())
            };
            columns
                .get()
                .into_iter()
                .map(shown)
                .map(|shown| view! { <td>{shown}</td> })
                .collect_view()
        };
        view! { <tr data-value=value.clone()><th scope="row"><a href=link title="Open this run">{value.clone()}</a></th>{cells}</tr> }
    };
    let heads = move || {
        let several = names.with(Vec::len) > 1;
        let head = |(at, (course, name)): (usize, (Curve, String))| {
            let head = if several { format!("{} {name}", course.1) } else { course.1.to_owned() };
            sort.head(at, &head, head.clone().into_any())
        };
        columns.get().into_iter().enumerate().map(head).collect_view()
    };
    view! {
        <section class="curves" data-role="curves" aria-label="Curves">
            <p class="answer" data-role="curves-told">{move || told.get()}</p>
            <WorkerBoundary worker=family.worker />
            <Show when=move || family.is_pending()>
                <div class="button-row" role="status">
                    <progress aria-label="Values run" max=move || family.total.get().to_string()
                        prop:value=move || family.members.with(Vec::len).to_string()></progress>
                    <button type="button" class="button small" on:click=move |_| family.worker.stop()>"Cancel"</button>
                </div>
            </Show>
            <Show when=move || numbers.get()>
                <div class="charts">{[0, 1, 2].map(|at| {
                    let plot = of(at);
                    view! { <Show when=move || plot.with(counts)><Chart player=player plot=plot /></Show> }
                }).into_iter().collect_view()}</div>
            </Show>
            <Show when=move || !family.members.with(Vec::is_empty)>
                <Tables title="Each value">
                    <div class="compare-scroll" tabindex="0" role="region" aria-label="Each value">
                        <table class="metrics side-by-side">
                            <thead><tr><th scope="col">{move || varied.get()}</th>{heads}</tr></thead>
                            <tbody><For each=move || rows.get() key=|(index, _)| *index children=move |(_, member)| row(member) /></tbody>
                        </table>
                    </div>
                </Tables>
            </Show>
        </section>
    }
}
