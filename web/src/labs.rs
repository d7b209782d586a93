//! The labs and pages that the application downloads on demand.
//!
//! A lab is the simulation and the views of one kind of system. The first download has only each
//! lab's keywords, from which the page tells which labs a scenario needs. Do not name
//! `shardlab::LABS` in this crate: that registry refers to all simulations, and would pull them
//! into the same file (see `parts.rs`).

use leptos::prelude::{AnyView, ReadSignal};
use shardlab::lab::{Registration, Registry};
use shardlab_app::app::LazyPage;
use shardlab_ui::lab::{LabEntry, LabUi, Labs};
use shardlab_ui::url::UrlState;
use wasm_bindgen::prelude::*;

use crate::parts::{Part, part};

/// The code of a lab, which is downloaded on demand. Its [`LabEntry`] is in the first download.
struct LoadedLab {
    simulation: &'static Registration,
    views: &'static LabUi,
}

/// Defines a [`LabEntry`] for the engine's module `shardlab::labs::$engine` and the crate of its
/// views. Labs with the same `$part` are downloaded together. `$pictures` is a further part, whose
/// views replace the first ones once it has loaded.
macro_rules! lab {
    ($entry:ident, $name:literal, engine: $engine:ident, views: $views:ident, part: $part:ident) => {
        lab!($entry, $name, engine: $engine, views: $views, part: $part, pictures: None);
    };
    ($entry:ident, $name:literal, engine: $engine:ident, views: $views:ident, part: $part:ident,
     pictures: $pictures:expr) => {
        static $entry: LabEntry = {
            static CODE: Part<LoadedLab> = part!(
                CODE: LoadedLab,
                $part,
                $name,
                LoadedLab { simulation: &shardlab::labs::$engine::LAB, views: &$views::UI }
            );
            static PICTURES: Option<&Part<LoadedLab>> = $pictures;
            LabEntry {
                registration: Registration::deferred::<shardlab::labs::$engine::Process>(|| {
                    Some(CODE.contents.get()?.simulation)
                }),
                download: CODE.download,
                pictures: if let Some(part) = PICTURES { Some(part.download) } else { None },
                views: || {
                    let with_pictures = PICTURES.and_then(|part| part.contents.get());
                    Some(with_pictures.or(CODE.contents.get())?.views)
                },
                starter_declaration: $views::STARTER_DECLARATION,
            }
        };
    };
}

// The splitter writes a file for every set of parts that share code, so the number of requests
// grows quickly with the number of parts. Related labs therefore share one.
lab!(PLACEMENT, "the placement lab", engine: placement, views: shardlab_ui_placement, part: placement);
lab!(RING, "the hash ring lab", engine: ring, views: shardlab_ui_ring, part: ring);
lab!(QUORUM, "the quorum lab", engine: quorum, views: shardlab_ui_quorum, part: replication);
lab!(RAFT, "the Raft lab", engine: raft, views: shardlab_ui_raft, part: raft);
lab!(IDS, "the ID generator lab", engine: ids, views: shardlab_ui_ids, part: placement);
lab!(TRANSACTIONS, "the isolation lab", engine: transactions, views: shardlab_ui_transactions, part: transactions);
lab!(STORAGE, "the storage engine lab", engine: storage, views: shardlab_ui_storage, part: transactions);
lab!(SQL, "the SQL engine", engine: sql, views: shardlab_ui_sql, part: sql, pictures: Some(&SQL_PICTURES));
lab!(SHARDS, "the sharded store lab", engine: shards, views: shardlab_ui_shards, part: replication);
lab!(COMMIT, "the atomic commit lab", engine: commit, views: shardlab_ui_commit, part: transactions);
lab!(PROGRAM, "the program lab", engine: program, views: shardlab_ui_program, part: program);

/// The SQL lab again, now with its pictures. Because this part reaches all code of the part `sql`,
/// the splitter leaves that code in the same few files instead of cutting each of them in two.
static SQL_PICTURES: Part<LoadedLab> = part!(
    SQL_PICTURES: LoadedLab,
    sql_pictures,
    "the pictures of SQL",
    LoadedLab { simulation: &shardlab::labs::sql::LAB, views: &shardlab_ui_sql::UI_WITH_PICTURES }
);

/// All labs. Their drawing layers and panels appear in the order of `entries`.
pub static LABS: Labs = Labs {
    // The order decides which lab parses a shared keyword, so it must match `shardlab::LABS`.
    simulation_registry: Registry::new(&[
        &RING.registration,
        &PLACEMENT.registration,
        &RAFT.registration,
        &IDS.registration,
        &QUORUM.registration,
        &TRANSACTIONS.registration,
        &STORAGE.registration,
        &SHARDS.registration,
        &COMMIT.registration,
        &SQL.registration,
        &PROGRAM.registration,
    ]),
    entries: &[
        &PLACEMENT,
        &RING,
        &QUORUM,
        &RAFT,
        &IDS,
        &TRANSACTIONS,
        &STORAGE,
        &SQL,
        &SHARDS,
        &COMMIT,
        &PROGRAM,
    ],
};

type PageView = fn(ReadSignal<UrlState>) -> AnyView;

/// Defines a [`LazyPage`] for the function `$view`.
macro_rules! page {
    ($page:ident, $name:literal, view: $view:path, part: $part:ident) => {
        pub(crate) static $page: LazyPage = {
    static VIEW: Part<PageView> = part!(VIEW: PageView, $part, $name, $view);
            LazyPage {
                download: VIEW.download,
                view: |url_state| Some(VIEW.contents.get()?(url_state)),
            }
        };
    };
}

page!(LEARN_PAGE, "the course", view: shardlab_learn::page, part: course);
page!(ADVISOR_PAGE, "the advisor", view: shardlab_advisor_page::page, part: advisor_page);

/// Loads all labs. JavaScript must await this before it runs a scenario that the page has not
/// opened.
///
/// # Errors
/// If a download fails.
#[wasm_bindgen(js_name = loadLabs)]
pub async fn load_labs() -> Result<(), JsError> {
    for download in LABS.entries.iter().flat_map(|lab| [Some(lab.download), lab.pictures]).flatten()
    {
        download.run().await.map_err(|reason| JsError::new(&reason))?;
    }
    // QuickJS is a separate download. Installing its provider lets the error of a `program`
    // statement say that QuickJS is missing, and how to load it.
    crate::parts::load_from!(program, (), shardlab_web_quickjs::install())
        .await
        .map_err(|reason| JsError::new(&reason))
}

/// The simulations of all labs, without their views.
pub(crate) fn engines() -> Registry {
    LABS.simulation_registry
}
