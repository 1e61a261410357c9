//! The benchmarks' scripts in each edition. Both define workers with the same names, which do the same work.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// A script's file name and source.
pub(crate) type Script = (&'static str, &'static str);

/// The manifest of all scripts. Those that import `workflow` or `actor` have edition 3, and follow its retry rules.
pub(crate) const MANIFEST: Script = ("troupe.project.json", include_str!("troupe.project.json"));

/// The edition in which the measured workers are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum Edition {
    /// Command trees
    #[default]
    #[value(name = "1")]
    #[serde(rename = "1")]
    One,
    /// Workflows and actors
    #[value(name = "3")]
    #[serde(rename = "3")]
    Three,
}

pub(crate) struct Scripts {
    pub blob: Script,
    pub counter: Script,
    pub fan_in: Script,
    pub parcel: Script,
    pub ring: Script,
    pub runaway: Script,
    pub saver: Script,
    /// The script that `saver` migrates to, under the same file name.
    pub saver_next: Script,
    pub timer: Script,
    pub workflow: Script,
}

static EDITION_1: Scripts = Scripts {
    blob: ("blob.js", include_str!("blob.js")),
    counter: ("counter.js", include_str!("counter.js")),
    fan_in: ("fan_in.js", include_str!("fan_in.js")),
    parcel: ("parcel.js", include_str!("parcel.js")),
    ring: ("ring.js", include_str!("ring.js")),
    runaway: ("runaway.js", include_str!("runaway.js")),
    saver: ("saver.js", include_str!("saver.js")),
    saver_next: ("saver.js", include_str!("saver_next.js")),
    timer: ("timer.js", include_str!("timer.js")),
    workflow: ("workflow.js", include_str!("workflow.js")),
};

static EDITION_3: Scripts = Scripts {
    blob: ("blob.js", include_str!("edition_3/blob.js")),
    counter: ("counter.js", include_str!("edition_3/counter.js")),
    fan_in: ("fan_in.js", include_str!("edition_3/fan_in.js")),
    parcel: ("parcel.js", include_str!("edition_3/parcel.js")),
    ring: ("ring.js", include_str!("edition_3/ring.js")),
    runaway: ("runaway.js", include_str!("edition_3/runaway.js")),
    saver: ("saver.js", include_str!("edition_3/saver.js")),
    saver_next: ("saver.js", include_str!("edition_3/saver_next.js")),
    timer: ("timer.js", include_str!("edition_3/timer.js")),
    workflow: ("workflow.js", include_str!("edition_3/workflow.js")),
};

impl Edition {
    pub(crate) fn scripts(self) -> &'static Scripts {
        match self {
            Edition::One => &EDITION_1,
            Edition::Three => &EDITION_3,
        }
    }

    /// Returns the message that adds 1 to a `Counter` or a `Saver`.
    pub(crate) fn add_message(self) -> &'static str {
        match self {
            Edition::One => r#"{"type":"ADD","amount":1}"#,
            Edition::Three => r#"{"type":"add","args":[1]}"#,
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Edition::One => "edition 1; add --edition 3 to measure workflows and actors",
            Edition::Three => "edition 3: workflows and actors",
        }
    }
}
