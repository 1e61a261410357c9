//! What the tests of circles and of sizes forgive, because it stood before them. A line may only get shorter, or
//! go. `circles` and `sizes` read it; why rooms are held apart stands in `circles`.

/// Neighbours that import each other in a circle: their folder, and their names.
pub(crate) const CIRCLES: &[(&str, &str)] = &[
    ("cluster/src/shard/runs", "new_records next_run starts"),
    ("cluster/src/store", "layer merge"),
    ("cluster/src/system", "command state"),
    ("cluster/src/system", "members shards"),
    ("cluster/store/src/disk", "read view"),
    ("node/src", "commands demo testing"),
    ("node/server/src", "composition restoring"),
    ("node/server/src", "door http subscriptions"),
    ("node/bench/src", "measure servers work"),
    ("node/src/demo", "report traffic"),
    ("node/server/src/gateway", "calls repeats"),
    ("node/src/testing", "bundle modules"),
    ("node/src/testing", "engine runner"),
    ("node/src/testing", "refusals workers"),
    ("tests/src", "machines services"),
    (
        "transport/direct/src",
        "accept announce book bus dial handshake lane node tls",
    ),
    ("transport/memory/src", "bus network routes subscriber"),
    ("transport/nats/src", "inbox options reach state"),
    ("transport/src", "bus subscription"),
];

/// Folders with more files than others may have, with the number.
pub(crate) const CROWDED: &[(&str, usize)] = &[];
