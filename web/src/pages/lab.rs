//! The lab: the stage in the middle, time along the bottom, the script and the inspector beside it.

use shardlab_view::event;
use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;

use super::key::{self, Wish};
use super::scenarios;
use crate::export;
use crate::lab::branches::{Beside, BesideStage, Branches};
use crate::lab::inspector::Inspector;
use crate::lab::legend::Legend;
use crate::lab::luck::Luck;
use crate::lab::metrics::{Metrics, first_course};
use crate::lab::results::Results;
use crate::lab::stage::{Halted, Preparing, Stage};
use crate::lab::timeline::Timeline;
use crate::lab::transport::{Transport, Until};
use crate::layout::unit;
use crate::player::fact::{MarkFact, Outcome, Session};
use crate::player::{Player, StageMode, pace};
use crate::tenant::{self, Bench, Panel, TENANTS};
use crate::url::{self, Address};
use crate::views::book::Book;
use crate::views::caption::{Caption, Steps};
use crate::views::files::{Keys, Missing};
use crate::views::history::HistoryView;
use crate::views::script::Script;
use crate::views::spacetime::SpaceTime;
use crate::views::sweep::SweepPanel;
use crate::views::trace::Trace;
use crate::views::verdicts::{Verdicts, as_told, summary};
use crate::views::whereis::WhereIs;
use crate::widgets::button::Button;
use crate::widgets::focus::focus;
use crate::widgets::fold::Fold;
use crate::widgets::icon::{Icon, Wordmark};
use crate::widgets::keys::KeyHelp;
use crate::widgets::later::Later;
use crate::widgets::live::LiveRegion;
use crate::widgets::menu::Menu;
use crate::widgets::notice::{Notice, NoticeBar, Tone};
use crate::widgets::split::{Border, remembered};
use crate::widgets::store;
use crate::widgets::tabs::Tabs;
use crate::widgets::theme::ThemeSwitch;

const SCRIPT_WIDTHS: (f64, f64) = (240.0, 720.0);
const INSPECTOR_WIDTHS: (f64, f64) = (260.0, 640.0);

/// The lab on one run.
#[component]
pub fn Lab(
    /// The run.
    player: Player,
    /// What is to be told first, such as a damaged link.
    told: Option<Notice>,
    /// Whether only the stage and the transport show.
    embed: bool,
) -> View {
    let notice = RwSignal::new(told);
    let keys_open = RwSignal::new(false);
    let script_width = remembered("width.script", 360.0, SCRIPT_WIDTHS);
    let inspector_width = remembered("width.inspector", 340.0, INSPECTOR_WIDTHS);
    // Where three columns would leave results little room, they have the full width, unless somebody has chosen otherwise.
    let width = window().inner_width().ok().and_then(|it| it.as_f64()).unwrap_or_default();
    let is_tight =
        player.sight.get_untracked() == StageMode::Results && (801.0..1200.0).contains(&width);
    let open = |name| RwSignal::new(store::recall(name).map_or(!is_tight, |it| it != "no"));
    let (script_open, inspector_open) = (open("open.script"), open("open.inspector"));
    let tab = RwSignal::new("script");
    // On a phone the log has a tab, and who chooses that wants to see it.
    let is_log_tab = Signal::memo(move || tab.get() == "log");
    let sight = player.sight;
    let turn = move |to: StageMode| sight.set(to.or_back(sight.get_untracked()));
    let beside = RwSignal::new(None::<Beside>);
    let luck = Luck::new(player);
    let picked = RwSignal::new(player.read(first_course));
    let header = player.watch_text(|session| (session.title(), session.summary()));
    let share = move || {
        let address = address_of(player, false);
        let words = url::whole(&address);
        url::replace(&address);
        if export::copy(&words) {
            notice.set(Some(Notice::new(
                Tone::Good,
                format!(
                    "The link to this moment is on your clipboard, {} characters.",
                    unit::grouped(words.len() as u64)
                ),
            )));
        } else {
            notice.set(Some(Notice::new(Tone::Plain, "The address bar holds the link to this moment; this browser does not let a page copy it.")));
        }
    };
    let write = move || {
        script_open.set(true);
        tab.set("script");
        request_animation_frame(|| {
            if let Ok(Some(field)) = document().query_selector(".editor-field") {
                let _ = field.unchecked_into::<web_sys::HtmlElement>().focus();
            }
        });
    };
    listen(event::keydown, move |event| match key::press(player, &event) {
        Some(Wish::Messages) => turn(StageMode::Messages),
        Some(Wish::History) => turn(StageMode::History),
        Some(Wish::Results) => turn(StageMode::Results),
        Some(Wish::Keys) => keys_open.update(|open| *open = !*open),
        Some(Wish::Share) => share(),
        Some(Wish::Close) => {
            keys_open.set(false);
            notice.set(None);
        }
        Some(Wish::Write) => {
            event.prevent_default();
            write();
        }
        None => {}
    });
    effect(move || {
        // On a phone, choosing a thing brings its inspector forward.
        if !player.chosen.with(Vec::is_empty) {
            tab.set("inspect");
        }
    });
    effect(move || {
        if let Some(words) = player.missed.get() {
            let words = format!("No later event says “{words}”; it has gone to its end.");
            notice.set(Some(Notice::new(Tone::Plain, words)));
        }
    });
    let truncated = player.watch_slowly(Session::truncated);
    effect(move || {
        if let Some(truncated) = truncated.get() {
            let words = format!("{} What was not decided by then is open.", truncated.words());
            notice.set(Some(Notice::new(Tone::Plain, words)));
        }
    });
    let fold = move |name: &'static str, open: RwSignal<bool>| {
        open.update(|open| *open = !*open);
        store::remember(name, if open.get_untracked() { "yes" } else { "no" });
    };
    let untold = player.untold();
    let verdicts_note = Signal::memo(move || {
        player.slow.track();
        if player.keeps_quiet() {
            return String::new();
        }
        let untold = untold.get();
        player.read(|session| {
            let told = session.verdicts().into_iter().map(|it| as_told(it, untold));
            let held = summary(&told.collect::<Vec<_>>(), session.truncated().is_some());
            // What was not understood was not judged: that belongs beside the count.
            let mistakes = session.diagnostics().iter().any(|diagnostic| !diagnostic.mild);
            if mistakes && !held.is_empty() {
                format!("{held}, mistakes in the text")
            } else {
                held
            }
        })
    });
    let kept = player.watch_slowly(|session| match session.branches().len() {
        0 => String::new(),
        count => format!("{count} kept"),
    });
    let narration = narration(player);
    let words_hidden = RwSignal::new(false);
    let taken = move |()| {
        notice.set(Some(Notice::new(
            Tone::Plain,
            "From here on the run is yours: what the text had planned for later is taken out. Undo brings it back.",
        )));
    };
    // Where nothing is yet, a reader may look keys up all the same.
    let keyed = player.watch_text(|session| {
        let mut here =
            tenant::of(session).filter(|bench| !bench.courses.is_empty() || bench.places);
        here.by_ref().next().is_none() || tenant::of(session).any(|bench| bench.places)
    });
    let stage_word = player
        .watch_text(|session| tenant::of(session).find_map(|bench| bench.word).unwrap_or("Nodes"));
    let logged = player.watch_text(|session| tenant::of(session).any(|bench| bench.runs_on));
    let machines = player.watch_text(|session| {
        let mut stores = session.scenario().stores();
        stores.any(|spec| spec.kind.lab().has_machines)
    });
    // A lab that says what its messages carry has some.
    let talks = player.watch_text(|session| {
        TENANTS.iter().any(|bench| !bench.legend.is_empty() && !(bench.parties)(session).is_empty())
    });
    let captioned = player.watch_text(Session::has_captions);
    let folded = move |panel: &'static Panel| {
        view! { <Fold name=panel.name title=panel.title open=panel.open>{(panel.view)(player, notice)}</Fold> }
    };
    // A panel stays while the tenant that brings it does.
    let panels = move |of: fn(&Bench) -> &'static [Panel]| {
        let here = player.watch_text(move |session| {
            let named = tenant::of(session).flat_map(of).map(|panel| panel.name);
            named.collect::<Vec<&'static str>>()
        });
        let panel = move |name: &'static str| {
            TENANTS.into_iter().flat_map(of).find(|panel| panel.name == name)
        };
        view! { <For each=move || here.get() key=|name| *name let:name>{panel(name).map(folded)}</For> }
    };
    view! {
        <div
            class="lab"
            class:embed=embed
            class:logged=move || logged.get()
            class:papered=move || !machines.get()
            class:captioned=move || captioned.get()
            class:no-script=move || !script_open.get()
            class:no-inspector=move || !inspector_open.get()
            data-tab=move || tab.get()
            style=("--script-width", move || format!("{}px", script_width.get() as i64))
            style=("--inspector-width", move || format!("{}px", inspector_width.get() as i64))
        >
            <Show when=move || !embed>
                <a class="skip" href="#play" on:click=|event| { event.prevent_default(); focus("play"); }>"Skip to play"</a>
                <a class="skip" href="#stage" on:click=|event| { event.prevent_default(); focus("stage"); }>"Skip to the stage"</a>
                <header class="header">
                    <a class="wordmark" href="#" title="To the gallery" aria-label="Shardlab, to the gallery"><Wordmark /></a>
                    <div class="header-title">
                        <h1>{move || header.get().0}</h1>
                        <p>{move || header.get().1}</p>
                    </div>
                    <div class="header-tools">
                        <Button label="Undo" icon="undo" bare=true class="plain" key="Ctrl+Z" role_name="undo"
                            disabled=player.watch_text(|session| !session.can_undo()) on_press=move |()| player.undo() />
                        <Button label="Redo" icon="redo" bare=true class="plain" key="Ctrl+Y" role_name="redo"
                            disabled=player.watch_text(|session| !session.can_redo()) on_press=move |()| player.redo() />
                        <Menu label="Export" icon="export"><Exports player=player notice=notice /></Menu>
                        <Button label="Fold the script" icon="code" bare=true class="plain only-wide" role_name="fold-script"
                            pressed=Signal::from(script_open) on_press=move |()| fold("open.script", script_open) />
                        <Button label="Fold the inspector" icon="panel" bare=true class="plain only-wide" role_name="fold-inspector"
                            pressed=Signal::from(inspector_open) on_press=move |()| fold("open.inspector", inspector_open) />
                        <Button label="Keys" icon="keys" bare=true class="plain only-wide" key="?" role_name="show-keys"
                            on_press=move |()| keys_open.update(|open| *open = !*open) />
                        <ThemeSwitch />
                        <Button label="Share" icon="share" class="main" key="S" role_name="share" on_press=move |()| share() />
                    </div>
                </header>
            </Show>
            <NoticeBar notice=notice />
            // Before what it moves: the grid puts it below, the Tab key comes to it first.
            <footer class="lab-foot">
                <Transport player=player />
                <Later><Timeline player=player picked=picked /></Later>
            </footer>
            <main class="lab-body">
                <Show when=move || !embed>
                    <section class="side script-side" id="panel-script" aria-label="Script">
                        <Later><Script player=player /></Later>
                        <Fold name="book" title="Words of the language" open=false><Book player=player /></Fold>
                    </section>
                    <Border name="width.script" label="Width of the script" width=script_width limits=SCRIPT_WIDTHS />
                </Show>
                <section class="stage-side" id="stage" tabindex="-1" aria-label="Stage">
                    <Show when=move || sight.get() != StageMode::Nodes fallback=move || {
                        view! {
                            <div class="stages" class:two=move || beside.with(Option::is_some)>
                                <Later><Stage player=player /></Later>
                                {move || beside.get().map(|branch| view! { <BesideStage player=player branch=branch /> })}
                            </div>
                        }
                    }>
                        <Show when=move || sight.get() == StageMode::Messages><SpaceTime player=player /></Show>
                        <Show when=move || sight.get() == StageMode::History><HistoryView player=player /></Show>
                        <Show when=move || sight.get() == StageMode::Results><Results player=player luck=luck /></Show>
                        <Preparing player=player />
                    </Show>
                    <Halted player=player />
                    <div class="stage-tools">
                        <Show when=move || sight.get() == StageMode::Nodes && machines.get()><Legend player=player /></Show>
                        <div class="switch" role="group" aria-label="What the stage shows">
                            {[("show-ring", StageMode::Nodes), ("show-messages", StageMode::Messages), ("show-history", StageMode::History), ("show-results", StageMode::Results)]
                                .into_iter()
                                .map(|(role, to)| {
                                    let word = move || match to {
                                        StageMode::Nodes => stage_word.get(),
                                        StageMode::Messages => "Messages",
                                        StageMode::History => "History",
                                        StageMode::Results => "Results",
                                    };
                                    // On paper nothing is sent and nobody asks.
                                    let idle = move || {
                                        !machines.get() && (to == StageMode::History || to == StageMode::Messages && !talks.get())
                                    };
                                    view! {
                                        <button type="button" data-role=role hidden=idle aria-pressed=move || (sight.get() == to).to_string() on:click=move |_| sight.set(to)>{word}</button>
                                    }
                                })
                                .collect_view()}
                        </div>
                    </div>
                    <Caption player=player hidden=Signal::from(words_hidden) />
                    <Steps player=player hidden=words_hidden on_taken=taken />
                    <Missing player=player notice=notice />
                </section>
                <Show when=move || !embed>
                    <Border name="width.inspector" label="Width of the inspector" width=inspector_width limits=INSPECTOR_WIDTHS right=true />
                    <section class="side inspector-side" aria-label="Inspector and results">
                        <div id="panel-inspect" class="side-part">
                            <Fold name="inspector" title="Inspector"><Inspector player=player /></Fold>
                            {panels(|bench| bench.panels)}
                            <Show when=move || keyed.get()>
                                <Fold name="where" title="Where does my key go?" open=false><WhereIs player=player /></Fold>
                                <Fold name="keys" title="Your keys" open=false><Keys player=player notice=notice /></Fold>
                                {TENANTS.iter().flat_map(|bench| bench.tools).map(folded).collect_view()}
                            </Show>
                        </div>
                        <div id="panel-results" class="side-part">
                            {panels(|bench| bench.results)}
                            <Fold name="verdicts" title="Verdicts" note=verdicts_note><Verdicts player=player /><Next player=player /></Fold>
                            <Fold name="sweep" title="Many seeds" open=false><SweepPanel player=player /></Fold>
                            <Fold name="metrics" title="Figures"><Later><Metrics player=player luck=luck /></Later></Fold>
                        </div>
                        <div id="panel-log" class="side-part">
                            <Until player=player narrow=true />
                            {move || {
                                let open = is_log_tab.get();
                                untrack(|| view! { <Fold name="log" title="Log" open=open><Trace player=player /></Fold> })
                            }}
                            <Fold name="branches" title="Branches" note=kept open=false><Branches player=player beside=beside /></Fold>
                        </div>
                    </section>
                </Show>
            </main>
            <Show when=move || !embed>
                <nav class="tabs-place" aria-label="Panels"><Tabs
                    label="Panels"
                    tabs=vec![("script", "Script"), ("inspect", "Inspect"), ("results", "Verdicts"), ("log", "Log")]
                    chosen=tab
                /></nav>
            </Show>
            <Show when=move || embed>
                <header><h1 class="hidden-words">{move || header.get().0}</h1><a class="embed-open" target="_blank" rel="noopener" href=move || { player.clock.track(); url::whole(&Address { embed: false, ..address_of(player, false) }) }>
                    <Icon name="open" />
                    "Shardlab"
                </a></header>
            </Show>
            <KeyHelp open=keys_open keys=key::list() />
            <LiveRegion said=narration />
        </div>
    }
}

/// What comes after this run for who follows a path of the gallery.
#[component]
fn Next(player: Player) -> View {
    let next = player.watch_text(|session| scenarios::next(&session.title()));
    view! {
        {move || next.get().map(|next| view! {
            <p class="next-step">"Next on this path: "<a data-role="next-step" href=url::gallery(next.name)>{next.title}</a></p>
        })}
    }
}

/// The exports in their menu.
#[component]
fn Exports(player: Player, notice: RwSignal<Option<Notice>>) -> View {
    view! {
        <Button label="Scenario as text" on_press=move |()| export::file("scenario.lab", "text/plain", &player.text.get_untracked()) />
        <Button label="Trace as JSON" on_press=move |()| {
            let trace = player.read(crate::api::trace_json);
            export::file("trace.json", "application/json", &trace);
        } />
        <Button label="Picture as SVG" on_press=move |()| export::svg(export::picture(tenant::over).as_ref(), "") />
        <Button label="Picture as PNG" on_press=move |()| export::png(export::picture(tenant::over).as_ref(), "") />
        <Button label="Code to embed it" on_press=move |()| {
            let address = url::whole(&address_of(player, true));
            let code = format!("<iframe src=\"{address}\" width=\"800\" height=\"560\" title=\"Shardlab\"></iframe>");
            notice.set(Some(if export::copy(&code) {
                Notice::new(Tone::Good, "The code to embed this moment is on your clipboard.")
            } else {
                Notice::new(Tone::Plain, format!("This browser does not let a page copy; this is the code: {code}"))
            }));
        } />
        <Button label="Print" on_press=move |()| { let _ = window().print(); } />
    }
}

/// The address of what one sees.
#[must_use]
pub fn address_of(player: Player, embed: bool) -> Address {
    Address {
        link: player.read(Session::link),
        at: Some(player.read(Session::goal).0),
        chosen: player.chosen.get_untracked(),
        sight: Some(player.sight.get_untracked())
            .filter(|mode| *mode != player.read(StageMode::of)),
        embed,
    }
}

/// The newest thing worth saying, in a sentence: a verdict, a caption, a fault or a note.
fn narration(player: Player) -> Signal<String> {
    Signal::memo(move || {
        player.beat.track();
        player.playing.track();
        let now = player.clock.get_untracked();
        player.lanes.with(|lanes| {
            let newest = |marks: &[MarkFact]| {
                let after = marks.partition_point(|mark| mark.at.0 <= now);
                after.checked_sub(1).map(|place| (marks[place].at.0, marks[place].text.clone()))
            };
            [
                newest(&lanes.faults),
                newest(&lanes.notes),
                newest(&lanes.captions),
                decided(&lanes.verdicts, now),
            ]
            .into_iter()
            .flatten()
            .max_by_key(|(at, _)| *at)
            .map_or_else(String::new, |(at, text)| format!("{}: {text}", unit::time(at as f64)))
        })
    })
}

/// What was decided last, in a sentence: an expectation with its words, several at once as a count.
fn decided(verdicts: &[(MarkFact, Outcome)], now: u64) -> Option<(u64, String)> {
    let past = || verdicts.iter().filter(move |(mark, _)| mark.at.0 <= now);
    let at = past().map(|(mark, _)| mark.at.0).max()?;
    let here: Vec<_> = past().filter(|(mark, _)| mark.at.0 == at).collect();
    let held = here.iter().filter(|(_, it)| matches!(it, Outcome::Held | Outcome::Caught)).count();
    Some((
        at,
        match here.as_slice() {
            [(mark, Outcome::Held | Outcome::Caught)] => format!("as expected, {}", mark.text),
            [(mark, Outcome::Failed)] => format!("{} was expected, and does not hold", mark.text),
            many => format!("{held} of {} expectations hold", many.len()),
        },
    ))
}

/// Opens a run for the lab: at the moment and with the choice that the address asks for.
#[must_use]
pub fn open(text: &str, address: &Address) -> Player {
    let player = Player::open(text);
    let end = player.read(|session| session.end().0);
    player.speed.set(pace::for_length(end, 24.0));
    crate::shell::keep_text(text);
    if let Some(at) = address.at {
        player.seek(at);
    }
    player.chosen.set(address.chosen.clone());
    player.sight.set(address.sight.unwrap_or_else(|| player.read(StageMode::of)));
    player.nudge();
    player
}
