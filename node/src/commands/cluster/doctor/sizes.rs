//! The `sizes` check of `troupe doctor`: finds instances that are near a size limit.

use api::{NamespacePage, ProblemGroup, ProblemPage};
use cluster::record::ProblemKind;

use super::Check;

const CHECK: &str = "sizes";

/// Returns nothing if the node is unreachable, which other checks report, or if the client may not list problems.
pub(super) fn at(url: &str) -> Vec<Check> {
    match near_limit(url) {
        Ok(checks) if checks.is_empty() => {
            vec![Check::good(CHECK, "no instance is near a size limit")]
        }
        checks => checks.unwrap_or_default(),
    }
}

fn near_limit(url: &str) -> anyhow::Result<Vec<Check>> {
    let page: NamespacePage = super::cluster::client(url)?.get("/namespaces")?;
    let mut checks = Vec::new();
    for namespace in page.namespaces {
        let page: ProblemPage = super::cluster::client_in(url, &namespace)?.get("/problems")?;
        let groups = page
            .problems
            .iter()
            .filter(|it| it.status == ProblemKind::NearLimit.as_str());
        checks.extend(groups.map(|it| check(&namespace, it)));
    }
    Ok(checks)
}

fn check(namespace: &str, group: &ProblemGroup) -> Check {
    let ProblemGroup {
        worker,
        instances,
        message,
        ..
    } = group;
    let keys = group.examples.join(", ");
    let found = format!(
        "{worker} in {namespace} has instances near a size limit: {instances}, such as {keys}"
    );
    Check::doubtful(CHECK, found, message.clone())
}
