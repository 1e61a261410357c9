//! Previews the requests of many suspended runs, and gives them one decision once the operator has confirmed it.

use std::process::ExitCode;

use anyhow::ensure;
use api::{BatchView, ResumeDecision, SelectedRun, SelectedRunPage, StartBatch};
use serde::Serialize;

use crate::arguments::Output;
use crate::client::{Client, segment, with_query};
use crate::commands::deploys::{jobs, suspended};
use crate::commands::instances::pause;
use crate::output::{self, count, shell_word};

const PAGE_RUNS: usize = 1000;
/// The start of the advice at the end of a step's error, which every row would repeat.
const ADVICE: &str = "; check with the receiver";

#[derive(Serialize)]
struct Preview {
    #[serde(flatten)]
    batch: BatchView,
    runs: Vec<SelectedRun>,
}

/// Lists the requests of each batch, and changes no run.
pub(super) fn preview(
    client: &Client,
    name: &str,
    batches: impl Iterator<Item = StartBatch>,
    form: Output,
) -> anyhow::Result<ExitCode> {
    let mut previews = Vec::new();
    for mut request in batches {
        request.dry_run = true;
        let batch = jobs::complete_batch(client, &request)?;
        if batch.selected > 0 {
            let runs = selected_runs(client, &batch.job.id)?;
            previews.push(Preview { batch, runs });
        }
    }
    ensure!(
        !previews.is_empty(),
        "no selected run of {name} waits for a decision\nhint: `troupe problems {quoted_name}` shows why runs are suspended",
        quoted_name = shell_word(name)
    );
    match form {
        Output::Json => output::json(&serde_json::json!({ "previews": previews }))?,
        Output::Table => previews.iter().for_each(|preview| preview.print(name)),
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) fn confirm(
    client: &Client,
    name: &str,
    id: &str,
    mut request: StartBatch,
    form: Output,
) -> anyhow::Result<ExitCode> {
    let preview: BatchView = client.get(&format!("/batches/{}", segment(id)))?;
    let worker = preview.filter.and_then(|filter| filter.worker);
    ensure!(
        worker.as_deref() == Some(name),
        "job `{id}` is not a preview of {name}\nhint: `troupe jobs` lists the jobs"
    );
    request.selection = Some(id.to_owned());
    let exit_code = jobs::run_batch(client, &request, form)?;
    if form == Output::Table {
        std::thread::sleep(pause::WATCH);
        suspended::print_hints(client, &worker);
    }
    Ok(exit_code)
}

fn selected_runs(client: &Client, id: &str) -> anyhow::Result<Vec<SelectedRun>> {
    let path = format!("/batches/{id}/runs");
    let mut runs = Vec::new();
    let mut cursor = None;
    loop {
        let query = [("limit", Some(PAGE_RUNS.to_string())), ("cursor", cursor)];
        let page: SelectedRunPage = client.get(&with_query(&path, query))?;
        runs.extend(page.runs);
        cursor = page.next;
        if cursor.is_none() {
            return Ok(runs);
        }
    }
}

impl Preview {
    fn print(&self, name: &str) {
        let rows = self.runs.iter().map(|run| self.row(run));
        output::table(&["instance", "code", "request"], rows);
        let skipped = self.runs.iter().filter(|run| self.lacks_flag(run)).count();
        let waiting = self.runs.iter().filter(|run| run.request.is_some()).count();
        output::line("");
        if skipped > 0 {
            output::line(&format!(
                "{} could get a new idempotency key, and will be skipped without --renew-keys.",
                count(skipped, "request")
            ));
        }
        output::lines(&format!(
            "Nothing has been decided. Check with the receiver, and then decide for {}:\n  troupe resume {quoted_name} {} --confirm {}",
            count(waiting - skipped, "request"),
            self.flags(),
            self.batch.job.id,
            quoted_name = shell_word(name)
        ));
    }

    fn row(&self, run: &SelectedRun) -> Vec<String> {
        let Some(request) = &run.request else {
            return vec![
                run.instance.clone(),
                String::new(),
                "(skipped: the run has changed)".to_owned(),
            ];
        };
        let end = request
            .message
            .rfind(ADVICE)
            .unwrap_or(request.message.len());
        let mark = if self.lacks_flag(run) {
            "(needs --renew-keys) "
        } else {
            ""
        };
        let text = format!("{mark}{}", &request.message[..end]);
        vec![run.instance.clone(), request.code.clone(), text]
    }

    fn lacks_flag(&self, run: &SelectedRun) -> bool {
        matches!(self.batch.decision, Some(ResumeDecision::Resend))
            && !self.batch.renew_keys
            && run.request.as_ref().is_some_and(|it| it.needs_new_key)
    }

    fn flags(&self) -> String {
        // With `=`, a value can start with a hyphen.
        match &self.batch.decision {
            Some(ResumeDecision::Answer { value }) => {
                format!("--answer={}", shell_word(&value.to_string()))
            }
            Some(ResumeDecision::Fail { message }) => format!("--fail={}", shell_word(message)),
            _ if self.batch.renew_keys => "--resend --renew-keys".to_owned(),
            _ => "--resend".to_owned(),
        }
    }
}
