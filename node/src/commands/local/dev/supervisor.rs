//! Keeps the `processes` of a manifest running, and restarts each one after a change or a crash.
//!
//! A process starts only after its predecessor has ended, so the two never share a port or a database file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use compiler::modules::Process;

use super::fingerprints::Fingerprints;
use super::process::{RunningProcess, log};
use crate::sources::{entries_of, project_of, with_default_env_file};
use crate::variables::{ProjectArguments, Variables};

const POLL: Duration = Duration::from_millis(50);
/// The shortest pause between two scans of the files. A slow scan lengthens it.
const SCAN_PAUSE: Duration = Duration::from_millis(250);
/// The backoff after a crash doubles up to this. A process that has run for as long starts over.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
const BACKOFF_MIN: Duration = Duration::from_secs(1);

/// Stops the processes when it is dropped, and waits for them.
pub(super) struct Supervisor(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl Supervisor {
    pub(super) fn start(manifest: PathBuf, arguments: &ProjectArguments, url: &str) -> Supervisor {
        let scanner = Scanner {
            manifest,
            arguments: arguments.clone(),
            url: url.to_owned(),
            fingerprints: Fingerprints::default(),
        };
        let (stop, stopped) = mpsc::channel();
        Supervisor(Some((
            stop,
            std::thread::spawn(move || supervise(scanner, &stopped)),
        )))
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

fn supervise(mut scanner: Scanner, stopped: &mpsc::Receiver<()>) {
    let (mut slots, mut wanted) = (BTreeMap::<String, Slot>::new(), BTreeMap::new());
    let mut next_scan = Instant::now();
    while stopped.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
        let now = Instant::now();
        if now >= next_scan {
            wanted = scanner.scan().unwrap_or(wanted);
            next_scan = now + SCAN_PAUSE.max(now.elapsed() * 10);
        }
        for name in wanted.keys() {
            slots.entry(name.clone()).or_default();
        }
        for (name, slot) in &mut slots {
            slot.update(name, wanted.get(name));
        }
    }
    while slots.values().any(|slot| slot.running.is_some()) {
        slots
            .iter_mut()
            .for_each(|(name, slot)| slot.update(name, None));
        std::thread::sleep(POLL);
    }
}

/// Everything whose change restarts a process.
#[derive(Clone, PartialEq, Eq)]
struct Specification {
    command: String,
    directory: PathBuf,
    variables: BTreeMap<String, String>,
    fingerprint: u64,
}

struct Scanner {
    manifest: PathBuf,
    arguments: ProjectArguments,
    url: String,
    fingerprints: Fingerprints,
}

impl Scanner {
    /// Returns the processes by name, or `None` if the manifest or `.env` has an error, which the deploy reports.
    fn scan(&mut self) -> Option<BTreeMap<String, Specification>> {
        let directory = self.manifest.parent()?;
        let (mut all, mut of_sources) = (BTreeMap::new(), None);
        for (name, process) in project_of(&self.manifest)?.processes {
            let (command, watch) = match process {
                Process::Command(command) => (command, None),
                Process::Table { command, watch } => (command, watch),
            };
            let fingerprint = match watch {
                Some(paths) => self.fingerprints.of_paths(directory, &paths),
                None => *of_sources.get_or_insert_with(|| {
                    let workers = entries_of(&self.manifest).unwrap_or_default();
                    self.fingerprints.of_sources(directory, &workers)
                }),
            };
            let (variables, directory) = (self.variables(directory)?, directory.to_owned());
            all.insert(
                name,
                Specification {
                    command,
                    directory,
                    variables,
                    fingerprint,
                },
            );
        }
        Some(all)
    }

    fn variables(&self, directory: &Path) -> Option<BTreeMap<String, String>> {
        let mut variables = Variables::read(&with_default_env_file(&self.arguments))
            .ok()?
            .into_environment();
        let tools = directory.ancestors().map(|it| it.join("node_modules/.bin"));
        let tools = tools
            .chain([directory.join(".venv/bin")])
            .filter(|it| it.is_dir());
        let path = tools
            .map(|it| it.display().to_string())
            .chain(std::env::var("PATH"));
        let path = Vec::from_iter(path).join(":");
        let own = [
            ("PATH", path.as_str()),
            ("TROUPE_URL", &self.url),
            ("TROUPE_NAMESPACE", "default"),
            ("PYTHONUNBUFFERED", "1"),
        ];
        variables.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Some(variables)
    }
}

/// The state of one name in `processes`.
#[derive(Default)]
struct Slot {
    specification: Option<Specification>,
    running: Option<RunningProcess>,
    /// The time of the next start, if one is due.
    start_at: Option<Instant>,
    backoff: Duration,
}

impl Slot {
    fn update(&mut self, name: &str, wanted: Option<&Specification>) {
        if self.specification.as_ref() != wanted {
            self.specification = wanted.cloned();
            (self.start_at, self.backoff) = (Some(Instant::now()), BACKOFF_MIN);
            self.running.iter_mut().for_each(RunningProcess::terminate);
        }
        if let Some(running) = &mut self.running {
            let Some(status) = running.poll() else { return };
            if running.started.elapsed() > BACKOFF_MAX {
                self.backoff = BACKOFF_MIN;
            }
            self.running = None;
            match self.start_at {
                Some(_) => {}
                None if status.success() => log(name, "finished; it runs again after a change"),
                None => self.retry(name, &format!("ended ({status})")),
            }
        }
        if let Some(Specification {
            command,
            directory,
            variables,
            ..
        }) = wanted
            && self.start_at.take_if(|at| *at <= Instant::now()).is_some()
        {
            log(name, &format!("$ {command}"));
            match RunningProcess::start(name, command, directory, variables) {
                Ok(running) => self.running = Some(running),
                Err(error) => self.retry(name, &format!("cannot start: {error}")),
            }
        }
    }

    fn retry(&mut self, name: &str, problem: &str) {
        log(
            name,
            &format!(
                "{problem}; restarting in {} s, or after a change",
                self.backoff.as_secs()
            ),
        );
        self.start_at = Some(Instant::now() + self.backoff);
        self.backoff = BACKOFF_MAX.min(self.backoff * 2);
    }
}
