//! The benchmarks' scripts in each programming model. Both define workers with the same names, which do the same work.

use serde::{Deserialize, Serialize};

/// A script's file name and source.
pub(crate) type Script = (&'static str, &'static str);

/// The programming model in which the measured workers are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Model {
    /// Workflows and actors.
    #[default]
    Workflows,
    /// Command trees.
    Trees,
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

static TREES: Scripts = Scripts {
    blob: ("blob.js", include_str!("trees/blob.js")),
    counter: ("counter.js", include_str!("trees/counter.js")),
    fan_in: ("fan_in.js", include_str!("trees/fan_in.js")),
    parcel: ("parcel.js", include_str!("trees/parcel.js")),
    ring: ("ring.js", include_str!("trees/ring.js")),
    runaway: ("runaway.js", include_str!("trees/runaway.js")),
    saver: ("saver.js", include_str!("trees/saver.js")),
    saver_next: ("saver.js", include_str!("trees/saver_next.js")),
    timer: ("timer.js", include_str!("trees/timer.js")),
    workflow: ("workflow.js", include_str!("trees/workflow.js")),
};

static WORKFLOWS: Scripts = Scripts {
    blob: ("blob.js", include_str!("workflows/blob.js")),
    counter: ("counter.js", include_str!("workflows/counter.js")),
    fan_in: ("fan_in.js", include_str!("workflows/fan_in.js")),
    parcel: ("parcel.js", include_str!("workflows/parcel.js")),
    ring: ("ring.js", include_str!("workflows/ring.js")),
    runaway: ("runaway.js", include_str!("workflows/runaway.js")),
    saver: ("saver.js", include_str!("workflows/saver.js")),
    saver_next: ("saver.js", include_str!("workflows/saver_next.js")),
    timer: ("timer.js", include_str!("workflows/timer.js")),
    workflow: ("workflow.js", include_str!("workflows/workflow.js")),
};

impl Model {
    pub(crate) fn scripts(self) -> &'static Scripts {
        match self {
            Model::Trees => &TREES,
            Model::Workflows => &WORKFLOWS,
        }
    }

    /// Returns the message that adds 1 to a `Counter` or a `Saver`.
    pub(crate) fn add_message(self) -> &'static str {
        match self {
            Model::Trees => r#"{"type":"ADD","amount":1}"#,
            Model::Workflows => r#"{"type":"add","args":[1]}"#,
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Model::Trees => "command trees",
            Model::Workflows => "workflows and actors",
        }
    }
}
