//! Runs the first worker and the commands of the README, extracted from the file itself.

use std::process::Command;

use serde_json::json;
use tests::cluster::{HttpClient, Node, repository, run, troupe, troupe_binary};
use tests::services::{Process, free_port};
use tests::wait::{TIMEOUT, until};

/// Returns the README's code blocks in one language.
fn blocks(language: &str) -> Vec<String> {
    let text = std::fs::read_to_string(repository().join("README.md")).unwrap();
    let opening = format!("```{language}\n");
    let parts = text.split(&opening).skip(1);
    parts
        .map(|part| part.split("```").next().unwrap_or_default().to_owned())
        .collect()
}

/// Returns the README's commands that start with `troupe WORD`, without comments.
fn commands(word: &str) -> Vec<String> {
    let start = format!("troupe {word}");
    let all = blocks("sh").concat();
    let own = all.lines().filter(|line| line.starts_with(&start));
    own.map(|line| line.split("  #").next().unwrap_or(line).trim().to_owned())
        .collect()
}

#[test]
fn the_first_worker_behaves_as_documented() {
    let directory = tempfile::tempdir().unwrap();
    let worker = blocks("ts")
        .into_iter()
        .next()
        .expect("README has a worker");
    let name = worker
        .lines()
        .next()
        .unwrap()
        .trim_start_matches("// ")
        .to_owned();
    std::fs::write(directory.path().join(&name), &worker).unwrap();
    let file = directory.path().join(&name).display().to_string();
    troupe(&["check", &file]).expect_code(0);
    let messages = directory.path().join("messages.jsonl");
    std::fs::write(
        &messages,
        "{\"type\":\"add\",\"args\":[3]}\n{\"type\":\"add\",\"args\":[4]}\n",
    )
    .unwrap();
    let ran = troupe(&["run", &file, "--messages", &messages.display().to_string()]).expect_code(0);
    let end: serde_json::Value = serde_json::from_str(ran.stdout.lines().last().unwrap()).unwrap();
    assert_eq!(
        (&end["status"], &end["state"]),
        (&json!("waiting"), &json!([{ "total": 7 }]))
    );

    let url = format!("http://127.0.0.1:{}", free_port());
    let dev = commands("dev")
        .into_iter()
        .next()
        .expect("the README has a `troupe dev` command");
    let mut dev = shell(&dev, directory.path(), &url);
    dev.env("TROUPE_HTTP", url.trim_start_matches("http://"));
    let mut process = Process::start(&mut dev, &directory.path().join("log"));
    let node = HttpClient::new(&url);
    until("the worker to be deployed", TIMEOUT, || {
        assert!(process.ended().is_none(), "{}", process.last_output());
        process.last_output().contains("Counter").then_some(())
    });
    for word in ["call", "get", "history"] {
        for command in commands(word) {
            let ended = run(&mut shell(&command, directory.path(), &url)).expect_code(0);
            println!("$ {command}\n{}", ended.stdout.trim_end());
        }
    }
    let state = || node.get("/v1/workers/Counter/instances/apples").body["state"][0].clone();
    until("the state shown in the README", TIMEOUT, || {
        (state()["total"] == 3).then_some(())
    });
    assert!(
        process
            .terminate(TIMEOUT)
            .is_some_and(|status| status.success())
    );
}

/// Builds a shell command with `troupe` on the path.
fn shell(line: &str, directory: &std::path::Path, url: &str) -> Command {
    let binaries = directory.join("bin");
    if std::fs::create_dir(&binaries).is_ok() {
        std::os::unix::fs::symlink(troupe_binary(), binaries.join("troupe")).unwrap();
    }
    let tools = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{tools}", binaries.display());
    let mut command = Command::new("sh");
    command
        .args(["-c", &format!("exec {line}")])
        .current_dir(directory);
    command
        .env("PATH", path)
        .env("TROUPE_URL", url)
        .env("NO_COLOR", "1");
    command
}

#[test]
fn a_node_takes_the_settings_that_readme_names() {
    let command = commands("node")
        .into_iter()
        .next()
        .expect("the README has a `troupe node` command");
    let arguments: Vec<&str> = command.split_whitespace().skip(2).collect();
    let mut all = vec!["node", "--print-config"];
    all.extend(arguments);
    let printed = troupe(&all).expect_code(0).stdout;
    assert!(
        printed.contains("cluster = \"shop\"") && printed.contains("expect = 3"),
        "{printed}"
    );
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::new(
        "n",
        directory.path(),
        &["--config".to_owned(), "none.toml".to_owned()],
    );
    node.start();
    assert_eq!(node.await_exit().code(), Some(1));
    assert!(node.output().contains("none.toml"), "{}", node.output());
}
