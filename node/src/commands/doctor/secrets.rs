//! What `doctor` checks of a node's folder of secrets: the rules, and how long the certificate holds.

use std::path::Path;

use server::access::{FILE, Rules, text_file};
use server::certificates;
use server::secrets::{CERTIFICATE, find};

use super::Check;

const DAY: i64 = 24 * 60 * 60;
/// Before that, certificates are renewed by those who renew them on their own.
const RENEWED_DAYS: i64 = 14;
const CERTIFICATES: &str = "certificate";
const RENEW: &str = "put a new one into the folder of secrets; the node takes it without a restart";

pub(super) fn all(folder: &Path) -> Vec<Check> {
    let mut checks = vec![rules(folder)];
    checks.extend(find(folder, CERTIFICATE).map(|path| certificate(&path)));
    checks
}

fn rules(folder: &Path) -> Check {
    const WHAT: &str = "access";
    let path = folder.join(FILE);
    let text = text_file::read(&path).map_err(anyhow::Error::from);
    match text.and_then(|text| Rules::read(&text)) {
        Ok(rules) => Check::good(WHAT, format!("{} clients are known", rules.clients.len())),
        Err(error) => Check::bad(
            WHAT,
            format!("{}: {error:#}", path.display()),
            "mend the file; a node that runs goes on with the old one, and none starts with this one",
        ),
    }
}

fn certificate(path: &Path) -> Check {
    let pem = text_file::read_pem(path).ok();
    match pem.and_then(|pem| certificates::seconds_left(&pem)) {
        None => Check::bad(CERTIFICATES, format!("{} is none", path.display()), RENEW),
        Some(left) => certificate_left(left),
    }
}

/// Judges how many seconds a certificate holds.
pub(super) fn certificate_left(left: i64) -> Check {
    let days = left / DAY;
    match left {
        ..=0 => Check::bad(CERTIFICATES, "it has ended", RENEW),
        _ if days < RENEWED_DAYS => {
            Check::doubtful(CERTIFICATES, format!("it ends in {days} days"), RENEW)
        }
        _ => Check::good(CERTIFICATES, format!("it holds for {days} days")),
    }
}
