//! Arguments of `troupe quota`.

use clap::{Args, Subcommand};

use super::ClientArguments;

/// `troupe quota`
#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// Show the limits and usage of a namespace
    Show(ClientArguments),
    /// Set the given limits of a namespace, and leave its other limits unchanged
    Set(QuotaArguments),
    /// Remove all limits of a namespace
    Clear(ClientArguments),
}

/// `troupe quota set`
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("limits").required(true).multiple(true))]
pub struct QuotaArguments {
    /// Maximum number of running instances in the namespace, or `none` for no limit
    #[arg(long, value_name = "N", group = "limits", value_parser = count)]
    pub instances: Option<Limit>,
    /// Maximum number of turns per second, or `none` for no limit; a turn processes one message, reply or timer
    #[arg(long, value_name = "N", group = "limits", value_parser = count)]
    pub turns_per_second: Option<Limit>,
    /// Maximum size of the namespace's instances, history and messages, such as `500MB` or `2GiB`, or `none`
    #[arg(long, value_name = "SIZE", group = "limits", value_parser = size)]
    pub stored_bytes: Option<Limit>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// A limit; `None` means unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit(pub Option<u64>);

pub(super) fn count(text: &str) -> Result<Limit, String> {
    match text.parse() {
        Ok(count @ 1..) => Ok(Limit(Some(count))),
        _ if text == "none" => Ok(Limit(None)),
        _ => Err("expected a positive integer or `none`".to_owned()),
    }
}

fn size(text: &str) -> Result<Limit, String> {
    if text == "none" {
        return Ok(Limit(None));
    }
    let digits = text.find(|it: char| !it.is_ascii_digit());
    let (number, unit) = text.split_at(digits.unwrap_or(text.len()));
    let factor: Option<u64> = match unit.trim_start().to_ascii_lowercase().as_str() {
        "" | "b" => Some(1),
        "kb" => Some(1_000),
        "mb" => Some(1_000_000),
        "gb" => Some(1_000_000_000),
        "tb" => Some(1_000_000_000_000),
        "kib" => Some(1 << 10),
        "mib" => Some(1 << 20),
        "gib" => Some(1 << 30),
        "tib" => Some(1 << 40),
        _ => None,
    };
    match factor.and_then(|factor| factor.checked_mul(number.parse().ok()?)) {
        Some(bytes @ 1..) => Ok(Limit(Some(bytes))),
        _ => Err(
            "expected a positive integer with a unit, such as `500MB` or `2GiB`, or `none`"
                .to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_decimal_and_binary_units() {
        assert_eq!(size("500MB"), Ok(Limit(Some(500_000_000))));
        assert_eq!(size("2 GiB"), Ok(Limit(Some(2 << 30))));
        assert_eq!(size("none"), Ok(Limit(None)));
        for bad in ["", "0", "-1", "1.5GB", "GB", "5 apples", "99999999999TB"] {
            assert!(size(bad).is_err(), "{bad}");
        }
    }
}
