//! Runs the commands in `deploy/` with each scheduler's variables and checks that the merged parts
//! equal a full sweep.
//!
//! A sweep runs a scenario once per seed. A part is the share of the seeds that one job runs.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use shardlab_cli::fs;

use crate::CliRun;

const SCENARIO: &str = "\
title    Three nodes
end      1s
ring     a: 3 nodes, 8 vnodes
load     20 keys \"k:{n}\"
traffic  c: 20/s
expect   lost = 0
expect   messages < 110
";

const BINARY: &str = env!("CARGO_BIN_EXE_shardlab");
/// 49 seeds: the end is exclusive.
const SEEDS: &str = "1..50";

/// Creates a fresh directory that contains only the scenario.
fn create_work_dir(name: &str) -> PathBuf {
    let folder = crate::scratch().join("deploy").join(name);
    drop(std::fs::remove_dir_all(&folder));
    fs::write(&folder.join("scenario.lab"), SCENARIO).expect("the scenario is writable");
    folder
}

fn read_deploy_file(name: &str) -> String {
    fs::read(&crate::root().join("deploy").join(name)).expect("the deployment file exists")
}

/// Runs a program in a clean environment with `shardlab` on the path.
fn run_program(
    folder: &Path,
    program: &str,
    arguments: &[&str],
    variables: &[(&str, String)],
) -> Output {
    let bin_dir = Path::new(BINARY).parent().expect("the binary has a parent directory").display();
    let mut command = Command::new(program);
    command.args(arguments).current_dir(folder).env_clear();
    command.env("PATH", format!("{bin_dir}:/usr/local/bin:/usr/bin:/bin"));
    command.envs(variables.iter().map(|(name, value)| (name, value)));
    command.output().expect("the program starts")
}

fn assert_success(output: &Output) {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Returns standard output and the exit code.
fn shardlab(folder: &Path, arguments: &[&str]) -> CliRun {
    let output = run_program(folder, BINARY, arguments, &[]);
    CliRun {
        code: output.status.code(),
        printed: String::from_utf8_lossy(&output.stdout).into_owned(),
    }
}

/// The result files in a directory, one per sweep part.
fn part_files(folder: &Path) -> Vec<String> {
    let found = fs::expand_dirs(&[folder], &["jsonl"]).expect("result files").into_iter();
    found.map(|file| file.display().to_string()).collect()
}

/// Some seeds of the scenario fail on purpose, so both commands exit with 1.
fn assert_merge_matches_full_sweep(folder: &Path, part_count: usize) {
    let CliRun { code, printed: full_output } =
        shardlab(folder, &["sweep", "scenario.lab", "--seeds", SEEDS]);
    // After its summary, `sweep` prints scenarios that reproduce the failures, each under a `#`
    // heading. `merge` does not, so cut them off.
    let summary = full_output.split("\n\n#").next().unwrap_or_default();
    assert!(summary.contains("49 seeds") && code == Some(1), "{full_output}");
    let parts = part_files(folder);
    assert_eq!(parts.len(), part_count);
    let mut arguments = vec!["merge"];
    arguments.extend(parts.iter().map(String::as_str));
    let CliRun { code, printed: merged_output } = shardlab(folder, &arguments);
    assert_eq!((merged_output.trim_end(), code), (summary.trim_end(), Some(1)));
}

fn number_after(text: &str, marker: &str) -> u64 {
    let rest = text.split_once(marker).unwrap_or_else(|| panic!("no {marker:?}")).1;
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().expect("a number")
}

/// Unfolds the YAML block scalar after `marker`.
fn folded_block_after(text: &str, marker: &str) -> String {
    let rest = text.split_once(marker).unwrap_or_else(|| panic!("no {marker:?}")).1;
    let mut lines = rest.lines().skip(1).peekable();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let depth = lines.peek().map_or(0, |line| indent(line));
    lines.take_while(|line| indent(line) == depth).map(str::trim).collect::<Vec<_>>().join(" ")
}

#[test]
fn kubernetes_job_matches_full_sweep() {
    let (folder, job) = (create_work_dir("job"), read_deploy_file("job.yaml"));
    let count = number_after(&job, "completions: ");
    let declared = number_after(&job, "SHARDLAB_PART_COUNT\n              value: \"");
    assert_eq!(count, declared, "SHARDLAB_PART_COUNT must equal the Job's completions");
    let path = folder.display().to_string();
    let command = folded_block_after(&job, "- >-");
    let command = command.replace("/scenario/", &format!("{path}/"));
    let command = command.replace("/parts/", &format!("{path}/"));
    let pod = |index: u64, seeds: &str| {
        let variables = [
            ("JOB_COMPLETION_INDEX", index.to_string()),
            ("SHARDLAB_PART_COUNT", declared.to_string()),
            ("SEEDS", seeds.to_owned()),
        ];
        run_program(&folder, "sh", &["-c", &command], &variables)
    };
    (0..count).for_each(|index| assert_success(&pod(index, SEEDS)));
    assert_merge_matches_full_sweep(&folder, count as usize);
    // Invalid input and an out-of-range index both exit with 2, which fails the Job immediately.
    assert_eq!(pod(0, "9..1").status.code(), Some(2));
    assert_eq!(pod(count, SEEDS).status.code(), Some(2));
}

#[test]
fn slurm_array_supports_resubmission() {
    let (folder, script) = (create_work_dir("slurm"), read_deploy_file("array.sbatch"));
    let last = number_after(&script, "--array=0-");
    let count = number_after(&script, "SHARDLAB_PART_COUNT=");
    assert_eq!(last + 1, count, "SHARDLAB_PART_COUNT must equal the array size");
    let path = crate::root().join("deploy/array.sbatch").display().to_string();
    let task = |id: u64, min: u64, max: u64, count: u64| {
        let variables = [("ID", id), ("MIN", min), ("MAX", max), ("COUNT", count), ("STEP", 1)];
        let variables = variables.map(|(suffix, value)| {
            let name: &str = match suffix {
                "ID" => "SLURM_ARRAY_TASK_ID",
                "MIN" => "SLURM_ARRAY_TASK_MIN",
                "MAX" => "SLURM_ARRAY_TASK_MAX",
                "COUNT" => "SLURM_ARRAY_TASK_COUNT",
                _ => "SLURM_ARRAY_TASK_STEP",
            };
            (name, value.to_string())
        });
        assert_success(&run_program(
            &folder,
            "bash",
            &[&path, "scenario.lab", SEEDS, "parts"],
            &variables,
        ));
    };
    (0..count).for_each(|id| task(id, 0, last, count));
    assert_merge_matches_full_sweep(&folder, count as usize);
    // Simulate two killed tasks: one in the middle of a line, one before any output.
    let file = |id: u64| folder.join(format!("parts/part-{id}.jsonl"));
    let contents = fs::read(&file(3)).expect("the result file exists");
    fs::write(&file(3), &contents[..contents.len() / 2]).expect("the file is writable");
    fs::write(&file(7), "").expect("the file is writable");
    let files = part_files(&folder);
    let mut merge = vec!["merge"];
    merge.extend(files.iter().map(String::as_str));
    let CliRun { printed: stdout, .. } = shardlab(&folder, &merge);
    assert!(stdout.contains("missing seeds: "), "{stdout}");
    // Resubmit only those two tasks, as `sbatch --array=3,7` would.
    [3, 7].iter().for_each(|id| task(*id, 3, 7, 2));
    assert_merge_matches_full_sweep(&folder, count as usize);
}

#[test]
fn github_matrix_matches_full_sweep() {
    let (folder, workflow) = (create_work_dir("matrix"), read_deploy_file("sweep.yml"));
    for declared in ["PART: ${{ matrix.part }}", "PART_COUNT: ${{ strategy.job-total }}"] {
        assert!(workflow.contains(declared), "no {declared}");
    }
    let list = workflow.split_once("part: [").and_then(|(_, rest)| rest.split_once(']'));
    let parts: Vec<&str> = list.expect("the matrix lists the parts").0.split(", ").collect();
    // The sweep step is located by the end of the comment above it.
    let command = folded_block_after(&workflow, "does not fail the job.\n      - run: >-");
    let command = command.replace("target/fast/shardlab", "shardlab");
    for &part in &parts {
        let variables = [
            ("PART", part.to_owned()),
            ("PART_COUNT", parts.len().to_string()),
            ("SCENARIO", "scenario.lab".to_owned()),
            ("SEEDS", SEEDS.to_owned()),
        ];
        assert_success(&run_program(&folder, "bash", &["-e", "-c", &command], &variables));
    }
    assert_merge_matches_full_sweep(&folder, parts.len());
}

#[test]
fn part_flag_overrides_environment_and_conflicts_fail() {
    let folder = create_work_dir("explicit-part");
    let sweep = ["sweep", "scenario.lab", "--seeds", SEEDS, "--json"];
    let pod_env =
        [("JOB_COMPLETION_INDEX", "1".to_owned()), ("SHARDLAB_PART_COUNT", "4".to_owned())];
    let lines = |output: &Output| output.stdout.iter().filter(|byte| **byte == b'\n').count();
    let detected = run_program(&folder, BINARY, &sweep, &pod_env);
    // One JSON line per seed; the second of four parts has 12 of the 49 seeds.
    assert_eq!(lines(&detected), 12);
    let stderr = String::from_utf8_lossy(&detected.stderr);
    assert!(
        stderr.contains("part 2/4 of the seeds, selected by JOB_COMPLETION_INDEX=1"),
        "{stderr}"
    );
    let explicit =
        run_program(&folder, BINARY, &[&sweep[..], &["--part", "1/1"]].concat(), &pod_env);
    assert_eq!(lines(&explicit), 49);
    // A Slurm task with another index contradicts Kubernetes.
    let mut conflicting_env = pod_env.to_vec();
    conflicting_env.push(("SLURM_ARRAY_TASK_ID", "2".into()));
    let rejected = run_program(&folder, BINARY, &sweep, &conflicting_env);
    let stderr = String::from_utf8_lossy(&rejected.stderr);
    assert!(
        stderr.contains("SLURM_ARRAY_TASK_ID=2") && stderr.contains("selects part 2/4"),
        "{stderr}"
    );
    assert_eq!(rejected.status.code(), Some(2));
}
