//! The course agrees with its runs, covers the syllabus, and has no dangling references.

use std::collections::{BTreeMap, BTreeSet};

use harness::paths;
use shardlab::LABS;
use shardlab_course::check::{DEFAULT_SAMPLE_SIZE, check, passing_share};
use shardlab_course::{Answer, Document, Interview, Section, TaskKind, slug};
use shardlab_testkit::scale;

const SYLLABUS_ITEMS: u32 = 127;
/// A reader who only presses Continue for longer than this stops thinking along.
const MAX_BEATS_BEFORE_FIRST_TASK: usize = 15;

fn gallery_scenario(name: &str) -> Option<String> {
    let files = paths::files(&paths::root().join("static/scenarios"));
    paths::read(files.iter().find(|file| file.file_stem().is_some_and(|stem| stem == name))?).ok()
}

/// By ID, such as `lessons/mvcc`.
pub(crate) fn documents() -> BTreeMap<String, Document> {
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

/// A quick run checks every fifth section. `shardlab course` checks a lesson while it is written.
#[test]
fn figures_predictions_switches_and_tasks_agree_with_their_runs() {
    let sample = Vec::from_iter(sections().into_iter().step_by(scale::step(5, 1)));
    let problems = scale::par_map(&sample, |LinkedSection { path, section }| {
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

fn is_sequential(path: &str) -> bool {
    path.starts_with("lessons/") || path.starts_with("challenges/")
}

#[test]
fn lessons_and_challenges_have_beats_a_task_a_recap_and_a_source() {
    for (id, document) in documents().into_iter().filter(|(id, _)| is_sequential(id)) {
        let (recap, steps) = document.sections.split_last().expect(&id);
        assert_eq!(recap.title, "Recap", "{id}");
        assert!(recap.prose().any(|text| text.contains("### Further reading")), "{id}");
        if let Some(heading) = &recap.meta.key_step {
            let is_key_step = |step: &Section| step.title == *heading && !step.beats().is_empty();
            assert!(steps.iter().any(is_key_step), "{id} has no narrated step `{heading}`");
        }
        assert!(steps.iter().any(|step| step.task().is_some()), "{id} has no task");
        for step in steps.iter().filter(|step| step.scenario.is_some()) {
            assert!(step.beats().len() > 1, "{id}: `{}` does not narrate its run", step.title);
        }
        assert!(paths::root().join(document.intro.meta.source.expect(&id)).is_file(), "{id}");
    }
}

#[test]
fn lessons_reach_their_first_task_early() {
    for (id, document) in documents().iter().filter(|(id, _)| id.starts_with("lessons/")) {
        let opening = document.sections.iter().take_while(|section| section.task().is_none());
        let beats: usize = opening.map(|section| section.beats().len()).sum();
        assert!(beats <= MAX_BEATS_BEFORE_FIRST_TASK, "{id} opens with {beats} beats");
    }
}

#[test]
fn three_tasks_in_four_are_more_than_multiple_choice() {
    let sections = sections();
    let tasks = Vec::from_iter(sections.iter().filter_map(|linked| linked.section.task()));
    let hands_on = tasks.iter().filter(|task| task.is_hands_on()).count();
    assert!(4 * hands_on >= 3 * tasks.len(), "{hands_on} of {}", tasks.len());
}

#[test]
fn challenges_have_an_estimate_two_designs_and_a_changed_requirement() {
    for (id, document) in documents().iter().filter(|(id, _)| id.starts_with("challenges/")) {
        let tasks = Vec::from_iter(document.sections.iter().filter_map(Section::task));
        let [estimate, design, .., change] = tasks[..] else { panic!("{id} needs three tasks") };
        assert_eq!(estimate.kind, TaskKind::Estimate, "{id}");
        assert!(design.also.iter().any(|other| *other != design.solution), "{id} has one design");
        assert!(change.continues, "{id}");
    }
}

#[test]
fn interview_questions_have_rubrics_and_follow_ups() {
    for (id, document) in documents().iter().filter(|(id, _)| id.starts_with("interview/")) {
        for section in &document.sections {
            assert_eq!(Interview::parse(section).err(), None, "{id}: {}", section.title);
        }
    }
}

#[test]
#[ignore = "grades up to 300 answers to each task"]
fn guessing_rarely_passes_a_task_and_the_published_shares_are_current() {
    let published = include_str!("../../docs/course/passing-shares.md");
    let problems = scale::par_map(&sections(), |LinkedSection { path, section }| {
        let task = section.task()?;
        let share = passing_share(LABS, task, DEFAULT_SAMPLE_SIZE)?;
        if share.needs_reason() && task.share_reason.is_none() {
            return Some(format!("{path}: {share}, but the task gives no reason"));
        }
        let (document, _) = path.rsplit_once('/')?;
        let link = format!("| [{}](../../static/course/{document}.md) |", section.title);
        let row = published.lines().find(|row| row.starts_with(&link)).unwrap_or_default();
        let is_current = row.contains(&format!("| {} of ", share.passing.len()))
            && row.contains(&format!("| {:.1} % |", share.percent()));
        (!is_current).then(|| format!("{path}: {share}, but the table says {row:?}"))
    });
    assert_eq!(Vec::from_iter(problems.into_iter().flatten()), Vec::<String>::new());
}

/// Each line of the list has a document and its headings, as they were before lessons had beats.
#[test]
fn former_steps_still_open_and_former_tasks_still_complete_their_lessons() {
    let documents = documents();
    for line in include_str!("course_former_steps.txt").lines() {
        let (id, headings) = line.split_once(' ').unwrap();
        let sections = &documents[id].sections;
        let position = |heading: &str| {
            let path = format!("{id}/{heading}");
            let found = sections.iter().position(|section| {
                slug(&section.title) == heading || section.former_paths(id).contains(&path)
            });
            found.expect(&path)
        };
        let positions = Vec::from_iter(headings.split(' ').map(position));
        if is_sequential(id) {
            let last_task = sections.iter().rposition(|section| section.task().is_some());
            assert_eq!(positions.last().copied(), last_task, "{id}");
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

const SAMPLE: &str = include_str!("course_sample.md");

#[test]
fn checker_reports_faulty_lessons() {
    let sound = Document::parse(SAMPLE, &gallery_scenario).unwrap();
    for section in &sound.sections {
        assert_eq!(check(LABS, section).problems, Vec::<String>::new());
    }
    for (correct, faulty, problem) in [
        ("event \"n1 wiped\"", "event \"n2 wiped\"", "beat 2: no event"),
        ("@ at 500ms", "@ at 1500ms", "beat 2: no event"),
        ("@ end", "@ at 600ms", "beat 3: its time is before the previous beat"),
        ("@ at 500ms\n", "", "before the first cue"),
        ("its disk.", "its disk. Why? It is **old.**", "beat 2 has over 2 sentences"),
        ("{{lost}}", "{{mislaid}}", "no metric"),
        ("lost in 70..130", "lost = 0", "expect lost = 0"),
        ("solution = { replicas = \"3\"", "solution = { replicas = \"2\"", "the solution fails"),
        ("event = \"n2 wiped\"", "event = \"n4 wiped\"", "the mark `Disks fail` does not occur"),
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
