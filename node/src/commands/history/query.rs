//! `troupe query`: filters, groups or ranks the instances of a worker by their current or past state.

use std::collections::BTreeMap;

use anyhow::bail;
use api::{QueryPage, QueryRequest, QueryRowView};
use indicatif::ProgressBar;
use serde::Serialize;

use super::expression::function;
use crate::arguments::{Output, QueryArguments};
use crate::client::{Client, segment};
use crate::output;
use crate::timestamps::parse_time_or_ago;

/// The number of rows per request.
const PAGE: usize = 1000;
/// The maximum length of a value, in characters.
const SHOWN: usize = 120;

#[derive(Default, Serialize)]
struct QueryResults {
    looked_at: u64,
    rows: Vec<QueryRowView>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    groups: BTreeMap<String, u64>,
    threw: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    threw_first: Option<String>,
    gone: u64,
    is_whole: bool,
}

/// Runs the query. Fails if an expression is invalid or throws for every instance.
pub(in crate::commands) fn run(arguments: &QueryArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = format!("/workers/{}/query", segment(&arguments.name));
    let mut request = request(arguments)?;
    let is_table = arguments.client.output == Output::Table;
    let prints = is_table && arguments.top.is_empty() && arguments.by.is_none();
    let mut results = QueryResults::default();
    let bar = ProgressBar::new_spinner();
    loop {
        let page: QueryPage = client.post(&path, &request, None)?;
        request.cursor.clone_from(&page.next);
        if prints {
            let remaining = arguments.limit - results.rows.len();
            bar.suspend(|| page.rows.iter().take(remaining).for_each(print));
        }
        let is_cut =
            arguments.top.is_empty() && results.rows.len() + page.rows.len() > arguments.limit;
        results.add(page, arguments);
        bar.set_message(format!("{} instances", results.looked_at));
        bar.tick();
        results.is_whole = request.cursor.is_none() && !is_cut;
        let is_full = results.rows.len() >= arguments.limit && arguments.top.is_empty();
        if results.is_whole || is_full {
            break;
        }
    }
    bar.finish_and_clear();
    if results.threw > 0 && results.threw == results.looked_at {
        bail!(
            "the expression threw for every instance: {}",
            results.threw_first.unwrap_or_default()
        );
    }
    if is_table {
        results.print_summary(arguments);
    } else {
        output::json(&results)?;
    }
    Ok(())
}

fn request(arguments: &QueryArguments) -> anyhow::Result<QueryRequest> {
    if top_count(arguments).is_none() && !arguments.top.is_empty() {
        bail!("`--top` needs a number before the expression, as in --top 10 s.balance");
    }
    let function = |text: &Option<String>| text.as_deref().map(function);
    Ok(QueryRequest {
        matches: function(&arguments.matches),
        select: function(&arguments.select),
        by: function(&arguments.by),
        top: arguments.top.get(1).map(|text| self::function(text)),
        at_ms: arguments.at.as_deref().map(parse_time_or_ago).transpose()?,
        limit: if arguments.top.is_empty() {
            arguments.limit.min(PAGE)
        } else {
            PAGE
        },
        cursor: None,
    })
}

impl QueryResults {
    fn add(&mut self, page: QueryPage, arguments: &QueryArguments) {
        self.looked_at += page.looked_at;
        self.threw += page.threw;
        self.gone += page.gone;
        self.threw_first = self.threw_first.take().or(page.threw_first);
        self.rows.extend(page.rows);
        for (group, count) in page.groups {
            *self.groups.entry(group).or_default() += count;
        }
        if let Some(most) = top_count(arguments) {
            self.rows.retain(|row| row.rank.is_some());
            self.rows.sort_by(|one, other| {
                other
                    .rank
                    .partial_cmp(&one.rank)
                    .unwrap_or(std::cmp::Ordering::Equal)
            });
            self.rows.truncate(most);
        } else {
            self.rows.truncate(arguments.limit);
        }
    }

    fn print_summary(&self, arguments: &QueryArguments) {
        if arguments.by.is_some() {
            let mut groups: Vec<_> = self.groups.iter().collect();
            groups.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
            let rows = groups.into_iter().take(arguments.limit);
            let rows = rows.map(|(group, count)| vec![count.to_string(), group.clone()]);
            output::table(&["instances", "value"], rows);
            if self.groups.len() > arguments.limit {
                let (shown, all) = (arguments.limit, self.groups.len());
                eprintln!("showing {shown} of {all} values; raise --limit for more");
            }
        } else if !arguments.top.is_empty() {
            self.rows.iter().for_each(print);
        }
        let more = if self.is_whole {
            ""
        } else {
            "; raise --limit for more results"
        };
        let noun = if self.looked_at == 1 {
            "instance"
        } else {
            "instances"
        };
        eprintln!("{} {noun} scanned{more}", self.looked_at);
        if self.threw > 0 {
            let first = self.threw_first.as_deref().unwrap_or_default();
            eprintln!(
                "the expression threw for {} of them, first for {first}",
                self.threw
            );
        }
        if self.gone > 0 {
            eprintln!(
                "{} skipped because their history for that time has been pruned",
                self.gone
            );
        }
    }
}

fn top_count(arguments: &QueryArguments) -> Option<usize> {
    arguments.top.first()?.parse().ok()
}

fn print(row: &QueryRowView) {
    let value = output::fitting(row.value.as_str(), SHOWN);
    output::line(&format!("{}  {value}", row.instance));
}
