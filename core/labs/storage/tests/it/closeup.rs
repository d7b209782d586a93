//! The view model that shows the path of an operation through an engine.

use crate::LABS;
use shardlab_base::Time;
use shardlab_lab_storage::view::closeup::*;
use shardlab_runtime::session::Session;

#[test]
fn path_of_a_read_disappears_when_a_flush_changes_the_tree() {
    // Key 11 is read at 294.9 ms, a flush ends at 297.9 ms, and no other operation follows.
    let text = "disk sync 10ms\nengine lsm levelled, memtable 1kB, filter 0, 12 keys, \
                value 226B, 1 worker, reads 50%, think 7ms\nend 300ms";
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    let has_path_at = |millis: u64| {
        session.seek(Time(millis * 1_000));
        let closeup = engine_closeup(&session, 0).unwrap();
        assert_eq!(closeup.operation.unwrap().text, "read key 11");
        let Structure::Lsm(runs) = closeup.structure else { unreachable!() };
        runs.iter().flat_map(|run| &run.files).any(|file| file.lookup.is_some())
    };
    assert_eq!([296, 299].map(has_path_at), [true, false]);
}
