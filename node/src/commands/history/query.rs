//! `troupe query` and `troupe rows`: filter, group or rank the instances of a worker or their rows, now or in the past.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use api::{JsonText, QueryPage, QueryRequest, QueryRowView, QueryTable};
use indicatif::ProgressBar;
use serde::Serialize;

use super::expression::function;
use crate::arguments::{ClientArguments, Output, QueryArguments, RowsArguments};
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
    #[serde(skip_serializing_if = "Option::is_none")]
    looked_at_rows: Option<u64>,
    rows: Vec<QueryRowView>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    groups: BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    sums: BTreeMap<String, f64>,
    threw: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    threw_first: Option<String>,
    gone: u64,
    is_whole: bool,
}

/// A query, and what the client does with its pages.
struct Search {
    request: QueryRequest,
    limit: usize,
    /// The number of rows to keep by their rank.
    top: Option<usize>,
}

/// Runs `troupe query`. Fails if an expression is invalid or always throws.
pub(in crate::commands) fn run(arguments: &QueryArguments) -> anyhow::Result<()> {
    let top = arguments.top.first().map(|count| count.parse()).transpose();
    let top = top
        .ok()
        .context("`--top` needs a number before the expression, as in --top 10 s.balance")?;
    let function = |text: &Option<String>| text.as_deref().map(function);
    let request = QueryRequest {
        matches: function(&arguments.matches),
        select: function(&arguments.select),
        by: function(&arguments.by),
        sum: function(&arguments.sum),
        top: arguments.top.get(1).map(|text| self::function(text)),
        table: arguments.table.clone().map(|field| QueryTable {
            field,
            ..QueryTable::default()
        }),
        at_ms: arguments.at.as_deref().map(parse_time_or_ago).transpose()?,
        ..QueryRequest::default()
    };
    let limit = arguments.limit;
    Search {
        request,
        limit,
        top,
    }
    .run(&arguments.name, &arguments.client)
}

/// Runs `troupe rows`.
pub(in crate::commands) fn rows(arguments: &RowsArguments) -> anyhow::Result<()> {
    let (name, key) = arguments
        .instance
        .split_once('/')
        .context("expected an actor as NAME/KEY")?;
    let bound = |text: &String| {
        JsonText::parse(text)
            .or_else(|_| JsonText::parse(&serde_json::Value::from(text.as_str()).to_string()))
    };
    let request = QueryRequest {
        key: Some(key.to_owned()),
        table: Some(QueryTable {
            field: arguments.table.clone(),
            index: arguments.index.clone(),
            from: arguments.from.as_ref().map(bound).transpose()?,
            to: arguments.to.as_ref().map(bound).transpose()?,
            reverse: arguments.reverse,
        }),
        at_ms: arguments.at.as_deref().map(parse_time_or_ago).transpose()?,
        ..QueryRequest::default()
    };
    let limit = arguments.limit;
    Search {
        request,
        limit,
        top: None,
    }
    .run(name, &arguments.client)
}

impl Search {
    fn is_grouped(&self) -> bool {
        self.request.by.is_some() || self.request.sum.is_some()
    }

    fn run(mut self, name: &str, connection: &ClientArguments) -> anyhow::Result<()> {
        let client = Client::new(connection);
        let path = format!("/workers/{}/query", segment(name));
        self.request.limit = self.top.map_or(self.limit.min(PAGE), |_| PAGE);
        let is_table = connection.output == Output::Table;
        let mut results = QueryResults {
            looked_at_rows: self.request.table.as_ref().map(|_| 0),
            ..QueryResults::default()
        };
        let bar = ProgressBar::new_spinner();
        loop {
            let page: QueryPage = client.post(&path, &self.request, None)?;
            self.request.cursor.clone_from(&page.next);
            if is_table && self.top.is_none() {
                let remaining = self.limit - results.rows.len();
                bar.suspend(|| {
                    page.rows
                        .iter()
                        .take(remaining)
                        .for_each(|row| self.print(row));
                });
            }
            let is_cut = self.top.is_none() && results.rows.len() + page.rows.len() > self.limit;
            results.add(page, &self);
            bar.set_message(results.scanned());
            bar.tick();
            results.is_whole = self.request.cursor.is_none() && !is_cut;
            let is_full =
                results.rows.len() >= self.limit && self.top.is_none() && !self.is_grouped();
            if results.is_whole || is_full {
                break;
            }
        }
        bar.finish_and_clear();
        self.check(&results)?;
        if is_table {
            self.print_summary(&results);
            return Ok(());
        }
        output::json(&results)
    }

    fn check(&self, results: &QueryResults) -> anyhow::Result<()> {
        let first = results.threw_first.as_deref().unwrap_or_default();
        if results.threw > 0 && results.threw >= results.looked_at_rows.unwrap_or(results.looked_at)
        {
            match self.request.table {
                Some(_) => bail!("{first}"),
                None => bail!("the expression threw for every instance: {first}"),
            }
        }
        if self.request.sum.is_some() && results.threw > 0 {
            bail!("the sum would be incomplete, because the expression threw for {first}");
        }
        if results.gone > 0 && (self.request.sum.is_some() || self.request.key.is_some()) {
            bail!(
                "the history for that time has been pruned in {} of the instances",
                results.gone
            );
        }
        Ok(())
    }

    fn print(&self, row: &QueryRowView) {
        let instance = self.request.key.is_none().then_some(row.instance.as_str());
        let names = Vec::from_iter(
            instance
                .into_iter()
                .chain(row.key.as_ref().map(JsonText::as_str)),
        );
        output::line(&format!(
            "{}  {}",
            names.join("  "),
            output::fitting(row.value.as_str(), SHOWN)
        ));
    }

    fn print_groups(&self, results: &QueryResults) {
        let unit = if self.request.table.is_some() {
            "rows"
        } else {
            "instances"
        };
        let mut groups = Vec::from_iter(&results.groups);
        if self.request.sum.is_none() {
            groups.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        }
        let rows = groups.into_iter().take(self.limit).map(|(group, count)| {
            let sum = results.sums.get(group).map(f64::to_string);
            Vec::from_iter(
                [count.to_string()]
                    .into_iter()
                    .chain(sum)
                    .chain([group.clone()]),
            )
        });
        let sum = self.request.sum.as_ref().map(|_| "sum");
        output::table(
            &Vec::from_iter([unit].into_iter().chain(sum).chain(["value"])),
            rows,
        );
        if results.groups.len() > self.limit {
            eprintln!(
                "showing {} of {} values; raise --limit for more",
                self.limit,
                results.groups.len()
            );
        }
    }

    fn print_summary(&self, results: &QueryResults) {
        if self.request.by.is_some() {
            self.print_groups(results);
        } else if self.request.sum.is_some() {
            output::line(
                &results
                    .sums
                    .values()
                    .fold(0.0, |all, it| all + it)
                    .to_string(),
            );
        } else if self.top.is_some() {
            results.rows.iter().for_each(|row| self.print(row));
        }
        let more = if results.is_whole {
            ""
        } else {
            "; raise --limit for more results"
        };
        eprintln!("{} scanned{more}", results.scanned());
        if results.threw > 0 {
            let first = results.threw_first.as_deref().unwrap_or_default();
            eprintln!(
                "the expression threw for {} of them, first for {first}",
                results.threw
            );
        }
        if results.gone > 0 {
            eprintln!(
                "{} skipped because their history for that time has been pruned",
                results.gone
            );
        }
    }
}

impl QueryResults {
    fn add(&mut self, page: QueryPage, search: &Search) {
        self.looked_at += page.looked_at;
        self.looked_at_rows = self.looked_at_rows.map(|count| count + page.looked_at_rows);
        self.threw += page.threw;
        self.gone += page.gone;
        self.threw_first = self.threw_first.take().or(page.threw_first);
        self.rows.extend(page.rows);
        for (group, count) in page.groups {
            *self.groups.entry(group).or_default() += count;
        }
        for (group, sum) in page.sums {
            *self.sums.entry(group).or_default() += sum;
        }
        if search.top.is_some() {
            self.rows.retain(|row| row.rank.is_some());
            self.rows.sort_by(|one, other| {
                other
                    .rank
                    .partial_cmp(&one.rank)
                    .unwrap_or(std::cmp::Ordering::Equal)
            });
        }
        self.rows.truncate(search.top.unwrap_or(search.limit));
    }

    fn scanned(&self) -> String {
        let count =
            |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        let instances = count(self.looked_at, "instance");
        match self.looked_at_rows {
            Some(rows) => format!("{} of {instances}", count(rows, "row")),
            None => instances,
        }
    }
}
