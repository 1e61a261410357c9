//! Chooses the connection pool of a request.
//!
//! A pool opens only one HTTP/2 connection to a server, and servers commonly allow 100 requests on it. Further ones would
//! wait behind streams that last minutes, so they use further pools.

use std::sync::Arc;

use bytes::Bytes;
use http_body_util::Full;
use parking_lot::Mutex;

use super::connect::Connector;
use super::pool::PooledClient;

/// The open requests of one pool that offers HTTP/2.
const REQUESTS_MAX: usize = 64;

/// A pool. A request holds a reference until its response has ended.
pub(super) type Pool = Arc<PooledClient<Full<Bytes>>>;

/// The pools for one kind of address.
pub(super) struct Pools {
    connector: Connector,
    http1: Pool,
    http2: Mutex<Vec<Pool>>,
}

impl Pools {
    pub(super) fn new(connector: Connector) -> Pools {
        Pools {
            http1: Arc::new(PooledClient::new(connector.clone())),
            http2: Mutex::default(),
            connector,
        }
    }

    pub(super) fn select(&self, offers_http2: bool) -> Pool {
        if !offers_http2 {
            return Arc::clone(&self.http1);
        }
        let mut pools = self.http2.lock();
        if let Some(pool) = pools
            .iter()
            .find(|pool| Arc::strong_count(pool) <= REQUESTS_MAX)
        {
            return Arc::clone(pool);
        }
        let pool = Arc::new(PooledClient::new(Connector {
            offers_http2,
            ..self.connector.clone()
        }));
        pools.push(Arc::clone(&pool));
        pool
    }
}
