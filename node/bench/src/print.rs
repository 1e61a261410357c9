//! Prints results as text tables, Markdown or JSON.

use super::report::{Figure, Report, Row};
use crate::Output;
use crate::arguments::OutputFormat;

pub(super) fn print(report: &Report, form: OutputFormat, output: Output) -> anyhow::Result<()> {
    if form == OutputFormat::Json {
        (output.line)(&serde_json::to_string_pretty(report)?);
        return Ok(());
    }
    if !report.rows.is_empty() {
        table(
            output,
            form,
            &heading(report),
            report.rows.iter().map(|row| cells(report, row)),
        );
    }
    if !report.rows.is_empty() && !report.figures.is_empty() {
        (output.line)("");
    }
    if !report.figures.is_empty() {
        let heading = ["", "nodes", "median", "unit", "lowest", "highest", "runs"];
        let mut heading = heading.to_vec();
        let compared = report.figures.iter().any(|figure| figure.ratio.is_some());
        if compared {
            heading.push("× baseline");
        }
        let figures = report.figures.iter();
        table(
            output,
            form,
            &heading,
            figures.map(|figure| figure_cells(figure, compared)),
        );
    }
    Ok(())
}

fn table(
    output: Output,
    form: OutputFormat,
    heading: &[&str],
    rows: impl Iterator<Item = Vec<String>>,
) {
    if form != OutputFormat::Markdown {
        (output.table)(heading, rows.collect());
        return;
    }
    (output.line)(&markdown(heading));
    (output.line)(&markdown(&vec!["---"; heading.len()]));
    for row in rows {
        (output.line)(&markdown(&row));
    }
}

fn markdown<T: AsRef<str>>(cells: &[T]) -> String {
    let cells: Vec<String> = cells
        .iter()
        .map(|cell| cell.as_ref().replace('|', "\\|"))
        .collect();
    format!("| {} |", cells.join(" | "))
}

/// The optional columns that have a value in at least one row.
struct OptionalColumns {
    rate: bool,
    refused: bool,
    unsent: bool,
    ratio: bool,
}

fn shown(report: &Report) -> OptionalColumns {
    let any = |has_value: fn(&Row) -> bool| report.rows.iter().any(has_value);
    OptionalColumns {
        rate: any(|row| row.rate.is_some()),
        refused: any(|row| row.refused > 0),
        unsent: any(|row| row.unsent > 0),
        ratio: any(|row| row.ratio.is_some()),
    }
}

fn heading(report: &Report) -> Vec<&'static str> {
    let shown = shown(report);
    let mut heading = vec!["work", "nodes", "shards", "groups", "clients"];
    heading.extend(shown.rate.then_some("target/s"));
    heading.extend([
        "ops/s",
        "p50 ms",
        "p95 ms",
        "p99 ms",
        "max ms",
        "node CPU us",
        "load CPU us",
        "flushes",
        "bytes",
        "other",
        "failed",
    ]);
    heading.extend(shown.refused.then_some("refused"));
    heading.extend(shown.unsent.then_some("unsent"));
    if shown.ratio {
        heading.extend(["× rate", "× p50", "× p99", "× CPU"]);
    }
    heading
}

fn cells(report: &Report, row: &Row) -> Vec<String> {
    let shown = shown(report);
    let nodes = if row.direct {
        format!("{}, direct", row.nodes)
    } else {
        row.nodes.to_string()
    };
    let known = |count: u32| some((count > 0).then_some(count), |count| count.to_string());
    let mut cells = vec![row.work.clone(), nodes];
    cells.extend([
        known(row.shards),
        known(row.groups),
        row.clients.to_string(),
    ]);
    if shown.rate {
        cells.push(some(row.rate, |rate| grouped(rate as f64)));
    }
    cells.push(grouped(row.per_second));
    let waits = row.waits_ms;
    let wait = |ms: Option<f64>| some(ms, |ms| format!("{ms:.2}"));
    cells.extend([
        wait(waits.map(|waits| waits.p50)),
        wait(waits.map(|waits| waits.p95)),
        wait(waits.map(|waits| waits.p99)),
        wait(waits.map(|waits| waits.max)),
        some(row.costs, |costs| grouped(costs.node_cpu_us)),
        some(row.costs, |costs| grouped(costs.load_cpu_us)),
        some(row.costs, |costs| format!("{:.3}", costs.flushes)),
        some(row.costs, |costs| grouped(costs.written_bytes)),
        some(row.other_cores, |cores| format!("{cores:.2}")),
        row.failed.to_string(),
    ]);
    if shown.refused {
        cells.push(grouped(row.refused as f64));
    }
    if shown.unsent {
        cells.push(grouped(row.unsent as f64));
    }
    if shown.ratio {
        let ratio = row.ratio.unwrap_or_default();
        let each = [ratio.per_second, ratio.p50, ratio.p99, ratio.node_cpu];
        cells.extend(each.map(|ratio| some(ratio, times)));
    }
    cells
}

fn figure_cells(figure: &Figure, compared: bool) -> Vec<String> {
    let value = |value: f64| {
        if value != 0.0 && value.abs() < 10.0 {
            format!("{value:.3}")
        } else {
            grouped(value)
        }
    };
    let mut cells = vec![
        figure.what.clone(),
        figure.nodes.to_string(),
        value(figure.value),
        figure.unit.clone(),
        value(figure.low),
        value(figure.high),
        figure.runs.to_string(),
    ];
    if compared {
        cells.push(some(figure.ratio, times));
    }
    cells
}

fn some<T>(value: Option<T>, show: impl Fn(T) -> String) -> String {
    value.map_or_else(|| "-".to_owned(), show)
}

fn times(ratio: f64) -> String {
    if ratio < 10.0 {
        format!("{ratio:.2}")
    } else {
        grouped(ratio)
    }
}

/// Rounds to an integer and adds thousands separators.
pub(super) fn grouped(number: f64) -> String {
    let digits = format!("{:.0}", number.abs());
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }
    if number <= -0.5 {
        text.insert(0, '-');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Ratio;

    #[test]
    fn numbers_are_grouped_by_thousands() {
        let shown = [0.0, 7.4, 999.6, 1_234.0, 1_234_567.0, -1_000.0].map(grouped);
        assert_eq!(shown, ["0", "7", "1,000", "1,234", "1,234,567", "-1,000"]);
    }

    #[test]
    fn every_row_has_a_cell_for_each_column() {
        let mut report = Report::default();
        let plain = Row {
            work: "add".to_owned(),
            ..Row::default()
        };
        report.rows.push(plain.clone());
        assert_eq!(cells(&report, &plain).len(), heading(&report).len());
        let full = Row {
            rate: Some(5),
            refused: 1,
            unsent: 1,
            ratio: Some(Ratio::default()),
            ..plain.clone()
        };
        report.rows.push(full.clone());
        for row in [plain, full] {
            assert_eq!(cells(&report, &row).len(), heading(&report).len());
        }
    }

    #[test]
    fn a_bar_in_a_cell_is_no_column() {
        assert_eq!(markdown(&["a|b", "c"]), "| a\\|b | c |");
    }
}
