//! The course agrees with its runs, covers the syllabus, and has no dangling references.

use std::collections::{BTreeMap, BTreeSet};

use harness::paths;
use shardlab::LABS;
use shardlab_course::check::check;
use shardlab_course::{Answer, Document, Section, slug};
use shardlab_testkit::scale;

const SYLLABUS_ITEMS: u32 = 127;

fn gallery_scenario(name: &str) -> Option<String> {
    let files = paths::files(&paths::root().join("static/scenarios"));
    paths::read(files.iter().find(|file| file.file_stem().is_some_and(|stem| stem == name))?).ok()
}

/// By ID, such as `lessons/mvcc`.
fn documents() -> BTreeMap<String, Document> {
    let root = paths::root().join("static/course");
    let parse = |path: std::path::PathBuf| {
        let id = path.strip_prefix(&root).unwrap().with_extension("").display().to_string();
        let document = Document::parse(&paths::read(&path).unwrap(), &gallery_scenario).expect(&id);
        (id, document)
    };
    paths::files(&root).into_iter().map(parse).collect()
}

/// A section of the course, and the path by which links refer to it.
struct LinkedSection {
    path: String,
    section: Section,
}

/// Every section with the path of its link.
fn sections() -> Vec<LinkedSection> {
    let mut all = Vec::new();
    for (id, Document { intro, sections }) in documents() {
        all.extend(sections.into_iter().map(|section| LinkedSection {
            path: format!("{id}/{}", slug(&section.title)),
            section,
        }));
        all.push(LinkedSection { path: id, section: intro });
    }
    all
}

#[test]
fn figures_predictions_switches_and_tasks_agree_with_their_runs() {
    let problems = scale::par_map(&sections(), |LinkedSection { path, section }| {
        String::from_iter(
            check(LABS, section).problems.iter().map(|problem| format!("{path}: {problem}\n")),
        )
    });
    assert!(problems.iter().all(String::is_empty), "{}", problems.concat());
}

#[test]
fn index_lists_every_lesson_after_its_prerequisites() {
    let (documents, mut listed) = (documents(), BTreeSet::new());
    let lines = documents["index"].sections.iter().flat_map(Section::prose).flat_map(str::lines);
    for name in lines.filter_map(|line| line.strip_prefix("- ")) {
        let lesson = documents.get(&format!("lessons/{name}")).expect(name);
        assert!(
            lesson.intro.meta.requires.iter().all(|required| listed.contains(&**required)),
            "{name}"
        );
        assert!(
            lesson.sections.iter().any(|section| section.predictions().count() > 0),
            "{name} has no prediction"
        );
        listed.insert(name);
    }
    assert_eq!(listed, documents.keys().filter_map(|id| id.strip_prefix("lessons/")).collect());
}

#[test]
fn lessons_and_challenges_end_in_a_task_and_name_their_source() {
    for (id, document) in documents() {
        if id.starts_with("lessons/") || id.starts_with("challenges/") {
            assert!(document.sections.last().and_then(Section::task).is_some(), "{id} has no task");
            assert!(paths::root().join(document.intro.meta.source.expect(&id)).is_file(), "{id}");
        }
    }
}

#[test]
fn every_syllabus_item_is_covered() {
    let covered = BTreeSet::from_iter(
        sections().into_iter().flat_map(|LinkedSection { section, .. }| section.meta.items),
    );
    let missing = Vec::from_iter((1..=SYLLABUS_ITEMS).filter(|item| !covered.contains(item)));
    assert!(missing.is_empty(), "{missing:?}");
}

/// The path of the link to each chapter of the guided tour, such as `tour/raft`.
fn tour_chapters() -> Vec<String> {
    let files = paths::files(&paths::root().join("docs/design/tour"));
    let names = files.iter().filter_map(|file| file.file_name()?.to_str()?.strip_suffix(".md"));
    names.filter(|name| *name != "README").map(|name| format!("tour/{name}")).collect()
}

#[test]
fn some_lesson_links_to_each_chapter_of_the_tour() {
    let sections = sections();
    let lessons = sections.iter().filter(|LinkedSection { path, .. }| path.starts_with("lessons/"));
    let prose: String = lessons.flat_map(|LinkedSection { section, .. }| section.prose()).collect();
    for chapter in tour_chapters() {
        assert!(prose.contains(&format!("](#learn/{chapter})")), "no lesson links to {chapter}");
    }
}

#[test]
fn links_are_unique_and_resolve() {
    let (sections, chapters) = (sections(), tour_chapters());
    let mut paths = BTreeSet::from(["challenges", "interview", "tour"]);
    paths.extend(chapters.iter().map(String::as_str));
    sections
        .iter()
        .for_each(|LinkedSection { path, .. }| assert!(paths.insert(path), "{path} is repeated"));
    for LinkedSection { path, section } in &sections {
        let texts = section.prose().chain(section.task().map(|task| &*task.explanation));
        for link in texts
            .flat_map(|text| text.split("](#").skip(1))
            .filter_map(|rest| rest.split([')', '&']).next())
        {
            assert!(
                link.strip_prefix("learn/").is_none_or(|target| paths.contains(target)),
                "{path}: {link}"
            );
            assert!(
                link.strip_prefix("gallery=").is_none_or(|name| gallery_scenario(name).is_some()),
                "{path}: {link}"
            );
        }
    }
}

const SAMPLE: &str = include_str!("../../static/course/lessons/replication-or-sharding.md");

#[test]
fn checker_reports_faulty_lessons() {
    for (correct, faulty, problem) in [
        ("{{lost}}", "{{mislaid}}", "no metric"),
        ("lost in 70..130", "lost = 0", "expect lost = 0"),
        ("solution = { replicas = \"3\"", "solution = { replicas = \"2\"", "the solution fails"),
        ("wipe n1 n2", "heal", "the starting state passes"),
    ] {
        let lesson = Document::parse(&SAMPLE.replace(correct, faulty), &gallery_scenario).unwrap();
        let mut problems = lesson.sections.iter().flat_map(|section| check(LABS, section).problems);
        assert!(problems.any(|found| found.contains(problem)), "{problem}");
    }
}

#[test]
fn an_answer_cannot_inject_scenario_text() {
    let lesson = Document::parse(SAMPLE, &gallery_scenario).unwrap();
    let task = lesson.sections.iter().find_map(Section::task).unwrap();
    let forged = Answer::from([("replicas".into(), "1 replica\nat 0s stop #".into())]);
    assert_eq!(task.scenario(&forged, 1), task.scenario(&Answer::new(), 1));
}

/// The goal is met at once, but heartbeats reach the event limit long before the run ends.
const ENDLESS_TASK: &str = r##"# Limits

## Task

```task
kind = "design"
scenario = '''
sql s: 1 shard
raft r: 9 nodes
at 100ms ann: run "select ${n}"
end 60min
'''
hints = ["Select the larger number."]
solution = { n = "2" }
explanation = "The goal asks for 2."
wrong = [{ n = "1" }]

[[controls]]
name = "n"
label = "Number"
options = [{ label = "1" }, { label = "2" }]

[[goals]]
text = "The result is 2."
expect = "sometimes result(ann) = 2"
failure = "The result is not 2."
```
"##;

#[test]
fn an_answer_does_not_pass_while_implicit_invariants_are_undecided() {
    let lesson = Document::parse(ENDLESS_TASK, &gallery_scenario).unwrap();
    let task = lesson.sections.iter().find_map(Section::task).unwrap();
    let result = task.grade(LABS, &task.solution, 1);
    assert!(!result.passed());
    assert!(result.goals.unwrap_err().contains("truncated"));
}

#[test]
fn truncated_documents_do_not_panic() {
    let results = SAMPLE
        .char_indices()
        .step_by(13)
        .map(|(end, _)| Document::parse(&SAMPLE[..end], &|_| None));
    assert!(results.filter_map(Result::err).all(|error| error.starts_with("line ")));
}
