//! Checks the pictures' figures against real runs.

use std::collections::BTreeMap;

use shardlab_lab_ring::view::view_model::key_map;
use shardlab_layout::key_map::{Mark, Subject, lay_out};
use shardlab_layout::picture::shape::Shape;
use shardlab_layout::point::{Rect, Size};
use shardlab_layout::unit;
use shardlab_runtime::lab::Registry;
use shardlab_ui::player::session::Session;

use shardlab_layout::key_map::overview::{Areas, Focus};
use wasm_bindgen_test::wasm_bindgen_test;

static LABS: Registry = Registry::new(&[&shardlab_lab_ring::LAB]);

const NAMED_KEYS: &str = "ring 3 nodes, n1 at 10%, n2 at 30%, n3 at 80%, n4 at 55%
load these ann bob cyd dan eve fay gus hal ida jon kim lea";

pub(crate) fn finished(scenario: &str) -> Session {
    let mut session = Session::open(LABS, &format!("{scenario}\nend 3s"));
    session.run_to_end();
    session.seek(session.end());
    session
}

fn closeup_marks(session: &Session) -> Vec<Mark> {
    let map = key_map(session, 0).unwrap();
    let subject = Subject {
        map: &map,
        statuses: &BTreeMap::new(),
        highlights: &[],
        inputs: &[],
        total_moved: 0,
        focus: None,
    };
    lay_out(subject, Size { width: 1_200.0, height: 500.0 }).marks
}

#[wasm_bindgen_test]
fn the_share_of_a_range_comes_from_its_data() {
    let session = finished(
        r#"range 3 nodes, split at "i" "s"
load 205 keys "ada:{n}"
load 35 keys "kim:{n}"
load 60 keys "sam:{n}""#,
    );
    let overview = crate::overview::read(&session, &session.snapshot(), 0).unwrap();
    let areas = Areas::new(Rect { x: 0.0, y: 0.0, width: 1_000.0, height: 500.0 }, &overview);
    let scene = overview.scene(&[], &[], Focus::default(), &areas);
    let share = unit::percent(205.0 / 300.0);
    let is_share =
        |shape: &Shape| matches!(shape, Shape::Text { content, .. } if *content == share);
    assert!(scene.nodes[0].shapes.iter().any(is_share));
    let marks = closeup_marks(&session);
    assert!(marks.iter().any(|mark| mark.text.starts_with("205") && mark.text.ends_with("68%")));
}

#[wasm_bindgen_test]
fn moved_keys_name_their_source_and_the_latest_answer_stays() {
    let commands = "at 100ms app: put ann red\nat 500ms app: get ann\nat 1s join n4";
    let marks = closeup_marks(&finished(&format!("{NAMED_KEYS}\n{commands}")));
    assert!(marks.iter().any(|mark| mark.note.ends_with("from n3")));
    assert!(marks.iter().any(|mark| mark.text == "app: get ann → red"));
}

#[wasm_bindgen_test]
fn a_wiped_node_shows_its_lost_keys() {
    let marks = closeup_marks(&finished(&format!("{NAMED_KEYS}\nat 1s wipe n3")));
    assert!(marks.iter().any(|mark| mark.note == "lost"));
}
