//! Lists the releases of projects, with the instances that run each.

use std::collections::BTreeSet;

use api::{ReleasePage, ReleaseView};
use cluster::message::ProgramId;
use cluster::system::{Release, SystemState};
use tokio::time::Instant;
use transport::{Address, Namespace};

use crate::deployment::Deployment;
use crate::deployment::replaced::COUNT_WITHIN;
use crate::gateway::GatewayError;

impl Deployment {
    /// Returns the releases of one project, or of all in a namespace.
    ///
    /// # Errors
    /// If a deployed program cannot be read.
    pub async fn releases(
        &self,
        namespace: &Namespace,
        only: Option<&str>,
    ) -> Result<ReleasePage, GatewayError> {
        let system = self.gateway.system();
        let mut page = ReleasePage::default();
        for project in system.projects(namespace) {
            if only.is_some_and(|only| only != project) {
                continue;
            }
            let releases = Vec::from_iter(system.releases_of(namespace, project));
            let mut views = views(&system, project, &releases);
            for name in self.workers_of_releases(namespace, &releases).await? {
                let address = Address::bare(namespace.clone(), name.as_str())?;
                let counted = self.count(&address, Instant::now() + COUNT_WITHIN).await;
                if let Some(present) = self.gateway.present_name(&address) {
                    page.present_names.insert(name.clone(), present);
                }
                page.is_more |= counted.is_more;
                let is_own = system
                    .project_of(namespace, &name)
                    .is_some_and(|it| it == project);
                for (program, count) in counted.by_program {
                    let running = match newest_with(&releases, &name, program) {
                        Some(index) => &mut views[index].running,
                        None if is_own => &mut page.running_earlier,
                        None => continue,
                    };
                    *running.entry(name.clone()).or_default() += count;
                }
            }
            page.releases.extend(views);
        }
        Ok(page)
    }

    /// Returns the workers of all releases, and the children of the last two. Finding those decodes their programs.
    async fn workers_of_releases(
        &self,
        namespace: &Namespace,
        releases: &[(u64, &Release)],
    ) -> Result<BTreeSet<String>, GatewayError> {
        let mut names = BTreeSet::new();
        for (_, release) in releases {
            names.extend(release.content.workers.keys().cloned());
        }
        for (_, release) in releases.iter().take(2) {
            for (name, worker) in &release.content.workers {
                let address = Address::bare(namespace.clone(), name.as_str())?;
                let program = self.gateway.program(worker.program, &address).await?;
                names.extend(program.workers().map(|it| it.name.clone()));
            }
        }
        Ok(names)
    }
}

/// Returns the index of the newest release in which a worker has this program, or else any worker that can start it.
fn newest_with(releases: &[(u64, &Release)], name: &str, program: ProgramId) -> Option<usize> {
    let mut contents = releases.iter().map(|(_, release)| &release.content);
    let own = contents
        .clone()
        .position(|it| it.program_of(name) == Some(program));
    own.or_else(|| contents.position(|it| it.programs().any(|id| id == program)))
}

fn views(system: &SystemState, project: &str, releases: &[(u64, &Release)]) -> Vec<ReleaseView> {
    let mut views = Vec::new();
    for (index, (number, release)) in releases.iter().enumerate() {
        let workers = release.content.workers.iter();
        let rollout = system.rollouts.get(&release.version);
        views.push(ReleaseView {
            project: project.to_owned(),
            number: *number,
            deployed_ms: release.deployed_ms,
            deployed_by: release.client.clone(),
            restores: release.restores,
            current: index == 0,
            in_progress: rollout.is_some_and(|it| {
                it.finished.is_none() && it.releases.get(project) == Some(number)
            }),
            workers: workers
                .map(|(name, it)| (name.clone(), it.program.to_string()))
                .collect(),
            webhooks: release.content.webhooks.keys().cloned().collect(),
            running: std::collections::BTreeMap::new(),
        });
    }
    views
}
