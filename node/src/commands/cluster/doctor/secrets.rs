//! The secrets checks of `troupe doctor`: access rules and certificate expiry.

use std::path::Path;

use server::access::{FILE, Rules, text_file};
use server::certificates;
use server::secrets::{CERTIFICATE, find};

use super::Check;

const DAY: i64 = 24 * 60 * 60;
/// The days before expiry at which to warn about a certificate. Automatic renewal normally happens earlier.
const RENEWED_DAYS: i64 = 14;
const CERTIFICATES: &str = "certificate";
const RENEW: &str =
    "put a renewed certificate in the secrets directory; the node loads it without a restart";

pub(super) fn all(directory: &Path) -> Vec<Check> {
    let mut checks = vec![rules(directory)];
    checks.extend(find(directory, CERTIFICATE).map(|path| certificate(&path)));
    checks
}

fn rules(directory: &Path) -> Check {
    const CHECK: &str = "access";
    let path = directory.join(FILE);
    let text = text_file::read(&path).map_err(anyhow::Error::from);
    match text.and_then(|text| Rules::read(&text)) {
        Ok(rules) => Check::good(
            CHECK,
            format!("{} clients are configured", rules.clients.len()),
        ),
        Err(error) => Check::bad(
            CHECK,
            format!("{}: {error:#}", path.display()),
            "fix the file; running nodes keep the previous rules, but no node can start with it",
        ),
    }
}

fn certificate(path: &Path) -> Check {
    let pem = text_file::read_pem(path).ok();
    match pem.and_then(|pem| certificates::seconds_left(&pem)) {
        None => Check::bad(
            CERTIFICATES,
            format!("{} is not a valid certificate", path.display()),
            RENEW,
        ),
        Some(left) => certificate_expiry(left),
    }
}

/// Checks a certificate that expires in `left` seconds.
pub(super) fn certificate_expiry(left: i64) -> Check {
    let days = left / DAY;
    match left {
        ..=0 => Check::bad(CERTIFICATES, "expired", RENEW),
        _ if days < RENEWED_DAYS => {
            Check::doubtful(CERTIFICATES, format!("expires in {days} days"), RENEW)
        }
        _ => Check::good(CERTIFICATES, format!("valid for {days} more days")),
    }
}
