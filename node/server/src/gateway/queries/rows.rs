//! Lets code on a blocking thread read the rows of tables, wherever their replicas are, and waits for their conversions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::tables::{ForeignRows, Page, PageRequest, PastRows, Source};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use transport::{Address, ShardId};
use vm::tables::TableId;

use crate::gateway::{Consistency, Gateway, GatewayError};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadRows(PageRequest);

query!(ReadRows -> Option<Page>, tags(295, 295), |this, _, reader| {
    this.0.run(reader)
});

/// Queries whether an instance of a worker waits for the conversion of a table.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct IsConverting(Address);

query!(IsConverting -> bool, tags(297, 297), |this, _, reader| {
    cluster::tables::is_converting(reader, &this.0)
});

type Reply = oneshot::Sender<Result<Option<Page>, String>>;

struct Bridge(mpsc::UnboundedSender<(PageRequest, Reply)>);

impl Source for Bridge {
    fn read(&self, request: PageRequest) -> Result<Option<Page>, String> {
        let (reply, response) = oneshot::channel();
        let page = self
            .0
            .send((request, reply))
            .ok()
            .and_then(|()| response.blocking_recv().ok());
        page.unwrap_or_else(|| Err("the request has ended".to_owned()))
    }
}

impl Gateway {
    /// Waits until a shard has converted the tables of a worker. It gives up after a while, because a pause stops that.
    pub(crate) async fn await_conversions(
        &self,
        shard: ShardId,
        name: &Address,
    ) -> Result<(), GatewayError> {
        const POLL: Duration = Duration::from_millis(100);
        const PATIENCE: Duration = Duration::from_mins(30);
        let started = Instant::now();
        while self.supports(vm::Semantics::has_tables) && started.elapsed() < PATIENCE {
            match self.read(shard, IsConverting(name.clone())).await {
                Ok(false) => break,
                Err(error) if error.problem().status < 500 => return Err(error),
                // A long conversion outlasts a change of leader, and can keep a slow disk busy.
                _ => tokio::time::sleep(POLL).await,
            }
        }
        Ok(())
    }

    /// Runs work that may read rows, which it must do on a blocking thread. Without a `shard`, their tables are sought in all.
    pub(crate) async fn with_rows<F: Future>(
        &self,
        shard: Option<ShardId>,
        work: impl FnOnce(ForeignRows) -> F,
    ) -> F::Output {
        let (sender, mut requests) = mpsc::unbounded_channel();
        let mut work = std::pin::pin!(work(Arc::new(PastRows::new(Bridge(sender)))));
        let mut shards = BTreeMap::new();
        loop {
            tokio::select! {
                done = &mut work => return done,
                Some((request, reply)) = requests.recv() => {
                    let page = Box::pin(self.read_rows(&request, shard, &mut shards)).await;
                    drop(reply.send(page.map_err(|error| error.to_string())));
                }
            }
        }
    }

    async fn read_rows(
        &self,
        request: &PageRequest,
        shard: Option<ShardId>,
        shards: &mut BTreeMap<TableId, ShardId>,
    ) -> Result<Option<Page>, GatewayError> {
        let table = request.version.table;
        let read =
            |shard, consistency| self.query_shard(shard, ReadRows(request.clone()), consistency);
        // The request names its version, so any replica that has reached that can answer.
        if let Some(shard) = shards.get(&table).copied().or(shard) {
            for consistency in [Consistency::Local, Consistency::Linearisable] {
                if let Some(page) = read(shard, consistency).await? {
                    return Ok(Some(page));
                }
            }
            return Ok(None);
        }
        let all = self.shards();
        let pages = try_join_all(
            all.iter()
                .map(|shard| read(*shard, Consistency::Linearisable)),
        )
        .await?;
        let found = all
            .into_iter()
            .zip(pages)
            .find_map(|(shard, page)| Some((shard, page?)));
        Ok(found.map(|(shard, page)| {
            shards.insert(table, shard);
            page
        }))
    }
}
