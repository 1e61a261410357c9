//! The options of `act`, the script function that defines a worker.
//!
//! The build stage reads them from the script, and the host acts on them. The restart backoff is computed here so that
//! all hosts agree on it.

use crate::commands::schedule::Schedule;
use js::data::Data;
use js::text::distance;
use serde::{Deserialize, Serialize};

/// The options of a worker, with defaults filled in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkerOptions {
    /// Whether the worker is a daemon, which starts on deployment (or, with `key`, on the first message to a key) and
    /// starts again after it ends.
    pub daemon: bool,
    /// The function that maps a message to the key of its instance.
    pub key: Option<Data>,
    /// The handling of a message to an instance that has ended.
    pub reuse: Reuse,
    /// The handling of a failure.
    pub restart: Restart,
    /// The schedule on which runs start.
    pub schedule: Option<Schedule>,
    /// The NATS subject or JetStream stream from which the worker receives messages.
    pub subscribe: Option<Subscription>,
    /// The time in milliseconds without a message after which an instance ends. `None` uses the host's default.
    pub idle_ms: Option<u64>,
    /// The time in milliseconds for which the history of an ended run is retained. `None` uses the host's default.
    pub retention_ms: Option<u64>,
    /// Whether the worker is a reactive function, which receives no messages and starts when its result is read.
    pub reactive: bool,
}

impl WorkerOptions {
    /// Returns whether the worker has a `key` function, which routes messages to instances.
    pub fn keyed(&self) -> bool {
        self.key.is_some()
    }
}

/// A worker's subscription on the bus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subscription {
    /// A subject, possibly with wildcards. Each message is processed at most once.
    Subject(String),
    /// A JetStream stream. Each message is processed exactly once.
    Stream(String),
}

impl Subscription {
    /// Parses a subscription such as `orders.>` or `jetstream:ORDERS`.
    ///
    /// # Errors
    ///
    /// Returns a hint on how to correct it.
    pub fn parse(text: &str) -> Result<Subscription, &'static str> {
        if let Some(stream) = text.strip_prefix("jetstream:") {
            let valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
            return if !stream.is_empty() && stream.len() <= 255 && stream.bytes().all(valid) {
                Ok(Subscription::Stream(stream.to_owned()))
            } else {
                Err(
                    "use only letters, digits, `_` and `-` in a stream name, as in `jetstream:ORDERS`",
                )
            };
        }
        if let Some((before, _)) = text.split_once(':')
            && distance(before.trim(), "jetstream") <= 2
        {
            return Err(
                "write the prefix in lower case and without spaces, as in `jetstream:ORDERS`",
            );
        }
        let tokens: Vec<&str> = text.split('.').collect();
        let last = tokens.len() - 1;
        let valid = |(at, token): (usize, &&str)| match *token {
            "*" => true,
            ">" => at == last,
            token => {
                !token.is_empty()
                    && !token.contains(['*', '>'])
                    && !token.contains(|letter: char| letter.is_whitespace() || letter.is_control())
            }
        };
        if text.len() > 255 || !tokens.iter().enumerate().all(valid) {
            return Err(
                "separate tokens with dots; `*` matches one token and `>` all remaining ones, as in `orders.>`",
            );
        }
        // Workers must not receive the internal traffic of the cluster or of NATS.
        if matches!(tokens[0], "*" | ">" | "troupe" | "_INBOX") || tokens[0].starts_with('$') {
            return Err(
                "the first token cannot be a wildcard, `troupe` or `_INBOX`, or start with `$`",
            );
        }
        Ok(Subscription::Subject(text.to_owned()))
    }
}

/// The handling of a message to an instance that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reuse {
    /// The message starts a new run.
    Restart,
    /// The message becomes a dead letter.
    Reject,
}

/// The handling of a failed run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// Whether a failed run restarts.
    pub policy: RestartPolicy,
    /// The position at which a restarted run resumes.
    pub from: RestartFrom,
    /// The delay before a restart.
    pub backoff: Backoff,
    /// The number of consecutive failures after which the run is no longer restarted.
    pub attempts: u32,
}

/// Whether a failed run restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestartPolicy {
    /// The run stays failed.
    Never,
    /// The run restarts after a script error or `fail`.
    OnFailure,
}

/// The position at which a restarted run resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestartFrom {
    /// The wait at which the failed turn started, with the state that the run had there.
    Wait,
    /// The beginning of the worker, with the run's original `config`.
    Start,
}

/// An exponential backoff: `first_ms * factor ^ (attempt - 1)`, capped at `max_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backoff {
    /// The first delay, in milliseconds.
    pub first_ms: u64,
    /// The factor between successive delays. 1 keeps the delay constant.
    pub factor: u32,
    /// The maximum delay, in milliseconds.
    pub max_ms: u64,
}

/// The default backoff, which starts at 100 ms and doubles up to one minute.
pub const DEFAULT_BACKOFF: Backoff = Backoff {
    first_ms: 100,
    factor: 2,
    max_ms: 60_000,
};

/// The default number of consecutive failures after which a daemon stays failed.
pub const DEFAULT_ATTEMPTS: u32 = 10;

/// The timeout of a call that has `otherwise` or `retry`: one day, which is also how long a service request is retried.
pub const DEFAULT_CALL_TIMEOUT_MS: u64 = 86_400_000;

impl Backoff {
    /// Returns the delay in milliseconds before retry number `attempt`, counting from 1.
    pub fn delay_ms(&self, attempt: u32) -> u64 {
        let mut delay = self.first_ms;
        for _ in 1..attempt.min(64) {
            delay = delay.saturating_mul(u64::from(self.factor));
            if delay >= self.max_ms {
                return self.max_ms;
            }
        }
        delay.min(self.max_ms)
    }
}

impl Restart {
    /// Returns the delay before a restart after `failures` consecutive failures, or `None` if the run stays failed.
    pub fn backoff_after_ms(&self, failures: u32) -> Option<u64> {
        (self.policy == RestartPolicy::OnFailure && failures < self.attempts)
            .then(|| self.backoff.delay_ms(failures))
    }
}

impl WorkerOptions {
    /// Returns the default options.
    pub fn defaults(daemon: bool, keyed: bool) -> WorkerOptions {
        let reuse = if daemon || keyed {
            Reuse::Restart
        } else {
            Reuse::Reject
        };
        let policy = if daemon {
            RestartPolicy::OnFailure
        } else {
            RestartPolicy::Never
        };
        let restart = Restart {
            policy,
            from: RestartFrom::Wait,
            backoff: DEFAULT_BACKOFF,
            attempts: DEFAULT_ATTEMPTS,
        };
        WorkerOptions {
            daemon,
            key: None,
            reuse,
            restart,
            schedule: None,
            subscribe: None,
            idle_ms: None,
            retention_ms: None,
            reactive: false,
        }
    }
}

/// Example durations, for error messages.
pub const DURATION_FORMS: &str = "\"30d\", \"12h\", \"90m\", \"10s\" or \"500ms\"";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_are_subjects_or_streams() {
        let subject = |text: &str| Ok(Subscription::Subject(text.to_owned()));
        for right in ["orders", "orders.>", "orders.*.new", "orders.zürich"] {
            assert_eq!(Subscription::parse(right), subject(right));
        }
        let stream = Subscription::Stream("ORDERS".to_owned());
        assert_eq!(Subscription::parse("jetstream:ORDERS"), Ok(stream));
        for wrong in [
            "",
            ".",
            "a..b",
            "a.>.b",
            ">",
            "*.a",
            "troupe.x",
            "$SYS.a",
            "a b",
            "a*",
            "jetstream:",
            "JetStream:ORDERS",
            "JETSTREAM:ORDERS",
            "jetsteam:ORDERS",
            "jetstream :ORDERS",
            "jetstream:a.b",
            "_INBOX.a",
        ] {
            assert!(Subscription::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn backoff_doubles_up_to_its_maximum() {
        let delays: Vec<u64> = (1..=5)
            .map(|n| {
                Backoff {
                    first_ms: 10,
                    factor: 2,
                    max_ms: 50,
                }
                .delay_ms(n)
            })
            .collect();
        assert_eq!(delays, [10, 20, 40, 50, 50]);
    }

    #[test]
    fn consecutive_failures_end_the_restarts() {
        let restart = WorkerOptions::defaults(true, false).restart;
        assert_eq!(restart.backoff_after_ms(9), Some(25_600));
        assert_eq!(restart.backoff_after_ms(10), None);
        assert_eq!(
            WorkerOptions::defaults(false, false)
                .restart
                .backoff_after_ms(1),
            None
        );
    }
}
