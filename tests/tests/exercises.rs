//! The tests of every programming exercise accept its reference and reject its wrong solutions.

use harness::{paths, quickjs};
use shardlab::LABS;
use shardlab_cli::exercise::read_dir;
use shardlab_exercises::{Catalog, Claim, SEEDS, claims};
use shardlab_testkit::scale;

fn catalog() -> Catalog {
    let files = read_dir(&paths::root().join("static/exercises")).unwrap();
    Catalog::parse(&files).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn every_exercise_links_to_a_lesson() {
    for exercise in catalog().exercises {
        let lesson = paths::root().join(format!("static/course/lessons/{}.md", exercise.lesson));
        assert!(lesson.is_file(), "{}: there is no lesson `{}`", exercise.id, exercise.lesson);
    }
}

#[test]
fn every_track_has_exercises() {
    let catalog = catalog();
    for track in &catalog.tracks {
        assert!(catalog.exercises_of(track).next().is_some(), "{} is empty", track.id);
    }
}

#[test]
fn references_pass_while_starters_and_mistakes_fail() {
    if !quickjs::install_or_skip() {
        return;
    }
    let seeds = scale::count(/* quick */ 1, /* full */ SEEDS.into()) as u32;
    let catalog = catalog();
    let mut all_claims: Vec<(&str, Claim<'_>)> = Vec::new();
    for exercise in &catalog.exercises {
        let previous = exercise.previous.as_ref().and_then(|id| catalog.exercise(id));
        let id = exercise.id.as_str();
        all_claims.extend(claims(exercise, previous).into_iter().map(|claim| (id, claim)));
    }
    let sample = Vec::from_iter(all_claims.into_iter().step_by(scale::step(5, 1)));
    let problems = scale::par_map(&sample, |(id, claim)| match claim.verify(LABS, seeds) {
        Ok(_) => String::new(),
        Err(problem) => format!("{id}: {problem}\n"),
    });
    assert!(problems.iter().all(String::is_empty), "{}", problems.concat());
}
