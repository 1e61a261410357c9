//! Start options of a worker under test.

use vm::{Data, Limits};

use crate::Settings;

/// Start options of a worker under test.
#[derive(Clone, Debug)]
pub struct TestOptions {
    /// The worker; optional if the module exports only one.
    pub worker: Option<String>,
    /// The instance key. Defaults to the key of the first message if the worker has a `key` function, and to `default`
    /// otherwise.
    pub key: Option<String>,
    /// The config of the instance.
    pub config: Data,
    /// The virtual clock's start, in milliseconds since 1970. Defaults to 2000-01-01T00:00Z.
    pub now_ms: u64,
    /// The random seed.
    pub seed: u64,
    /// Resource limits for turns.
    pub limits: Limits,
}

impl Default for TestOptions {
    fn default() -> TestOptions {
        let settings = Settings::default();
        TestOptions {
            worker: None,
            key: None,
            config: Data::Undefined,
            now_ms: settings.now_ms,
            seed: settings.seed,
            limits: settings.limits,
        }
    }
}
