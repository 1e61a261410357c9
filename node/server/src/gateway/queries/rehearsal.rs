//! Reads the sample of a shard for the rehearsal of a deploy. Only a cluster that can deploy gets this query.

use cluster::query;
use sandbox::rehearsal::{Sample, SampleRequest};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TakeSample(pub(crate) SampleRequest);

query!(TakeSample -> Sample, tags(294, 294), long, |this, gateway, reader| {
    this.0.run(reader, &|id| gateway.programs.get(id, || query::decoded_program(reader, id)))
});
