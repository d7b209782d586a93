//! The lessons and exercises that teachers write, and the answers in a learner's imported progress.

use shardlab::LABS;
use shardlab_course::{Answer, Document, Interview, Section, figure, sentences};
use shardlab_exercises::{Catalog, Exercise, Files, api_entries};

const FOLDER: &str = "01-exercise";

/// Each file is read as a lesson, and all of them as the folder of an exercise. A file that has the
/// name of a task's control is also the learner's answer for it.
pub fn course(input: &[u8]) {
    let files = crate::files(input).into_iter();
    let files: Files = files
        .filter_map(|file| Some((file.name.to_owned(), str::from_utf8(file.bytes).ok()?.into())))
        .collect();
    for text in files.values() {
        let gallery = |_name: &str| Some("raft 3 nodes\n".to_owned());
        if let Ok(document) = Document::parse(text, &gallery) {
            let sections = [&document.intro].into_iter().chain(&document.sections);
            sections.for_each(|section| show_section(section, &files));
        }
    }
    read_exercise(files);
}

fn show_section(section: &Section, saved_answer: &Answer) {
    drop(Interview::parse(section));
    for beat in section.beats() {
        let text = beat.text();
        drop((sentences(&text), figure::names(&text)));
    }
    let Some(task) = section.task() else { return };
    let mut answer = task.solution.clone();
    answer.extend(saved_answer.clone());
    for answer in [Answer::new(), answer] {
        drop(task.shown_scenario(LABS, &answer));
        let _ = task.is_within_budget(&answer);
    }
}

fn read_exercise(mut files: Files) {
    let in_folder: Files =
        files.iter().map(|(name, text)| (format!("{FOLDER}/{name}"), text.clone())).collect();
    files.extend(in_folder);
    drop(Catalog::parse(&files));
    drop(files.get(shardlab_exercises::API_FILE).map(|text| api_entries(text)));
    let Ok(exercise) = Exercise::parse(FOLDER, &files) else { return };
    for test in &exercise.tests {
        drop(test.scenario(&exercise.starter, /* seed */ 1));
    }
}
