//! Steers clients that know several nodes: away from a node that makes no progress, and towards the leader of a shard.
//!
//! Both are only hints. Every node accepts every request, so a client that ignores them, or has a stale map, loses only time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use cluster_raft::types::{Condition, Fitness};
use parking_lot::Mutex;
use serde::Serialize;

use super::Context;
use crate::gateway::{Gateway, GatewayError};

/// A client sends this if it would rather try another node than wait for this one.
const FAILOVER: HeaderName = HeaderName::from_static("troupe-failover");
/// In a request, the version of the client's map. In a response, the current map if it has another version.
const LEADERS: HeaderName = HeaderName::from_static("troupe-leaders");

/// How long one map serves all requests.
const MAP_LIFETIME: Duration = Duration::from_millis(250);
/// The size above which no map is sent. By default, nginx accepts 4 KiB of response headers.
const MAP_BYTES_MAX: usize = 3000;

/// The leaders of a cluster that has several groups.
#[derive(Serialize)]
struct LeaderMap<'a> {
    version: String,
    shards: u32,
    /// The advertised URLs of all members.
    urls: Vec<&'a str>,
    /// The first shard of each group, and its leader as an index into `urls`.
    groups: Vec<(u32, Option<usize>)>,
}

#[derive(Clone)]
struct EncodedMap {
    version: String,
    header: HeaderValue,
}

/// The state of the middleware.
pub(super) struct Steering {
    context: Context,
    latest: Mutex<Option<(Instant, Option<EncodedMap>)>>,
}

impl Steering {
    pub(super) fn new(context: &Context) -> Arc<Self> {
        Arc::new(Self {
            context: Arc::clone(context),
            latest: Mutex::default(),
        })
    }

    fn map(&self, gateway: &Gateway) -> Option<EncodedMap> {
        let mut latest = self.latest.lock();
        latest.take_if(|(made_at, _)| made_at.elapsed() > MAP_LIFETIME);
        let (_, map) = latest.get_or_insert_with(|| (Instant::now(), encode_map(gateway)));
        map.clone()
    }
}

fn encode_map(gateway: &Gateway) -> Option<EncodedMap> {
    let system = gateway.system();
    if system.groups.len() < 2 {
        return None;
    }
    let position = |leader| system.members.keys().position(|node| node.0 == leader);
    let groups = system.groups.keys().map(|first| {
        let leader = gateway.groups().leader_of(*first);
        (first.0, leader.and_then(position))
    });
    let mut map = LeaderMap {
        version: String::new(),
        shards: system.shard_count,
        urls: system.members.values().map(|it| it.http.as_str()).collect(),
        groups: groups.collect(),
    };
    // Nodes that know the same leaders must agree on the version.
    let hash = blake3::hash(&serde_json::to_vec(&map).ok()?);
    map.version = hash.to_hex()[..12].to_owned();
    let json = serde_json::to_string(&map).ok()?;
    let header = HeaderValue::from_str(&json).ok();
    Some(EncodedMap {
        version: map.version,
        header: header.filter(|_| json.len() <= MAP_BYTES_MAX && json.is_ascii())?,
    })
}

/// Runs a request, unless its client is better off at another node, and tells it the leaders if it asks.
pub(super) async fn steer(
    State(steering): State<Arc<Steering>>,
    request: Request,
    next: Next,
) -> Response {
    let Ok(gateway) = steering.context.gateway() else {
        return next.run(request).await;
    };
    let known = request.headers().get(LEADERS).cloned();
    let mut response = if request.headers().contains_key(FAILOVER) {
        run_while_fit(gateway, next.run(request)).await
    } else {
        next.run(request).await
    };
    // Only an authorized client may see the addresses of the nodes.
    if let Some(known) = known.filter(|_| response.status().is_success())
        && let Some(map) = steering.map(gateway)
        && known != map.version
    {
        response.headers_mut().insert(LEADERS, map.header);
    }
    response
}

async fn run_while_fit(gateway: &Gateway, handler: impl Future<Output = Response>) -> Response {
    let is_unfit = |condition: Condition| condition.is_withdrawn() || condition == Condition::Alone;
    let condition = gateway.groups().condition();
    if is_unfit(condition) {
        return unfit_error(condition, false).into_response();
    }
    let became_unfit = async {
        let mut changes = gateway.groups().fitness();
        let unfit = changes.wait_for(|it: &Fitness| is_unfit(it.condition));
        unfit.await.ok().map(|fitness| fitness.condition)
    };
    tokio::select! {
        biased;
        response = handler => response,
        Some(condition) = became_unfit => unfit_error(condition, true).into_response(),
    }
}

/// Returns the error of a node that leaves a request to the others.
pub(super) fn unfit_error(condition: Condition, has_begun: bool) -> GatewayError {
    let alone = || "it receives no reports from a majority of the nodes".to_owned();
    let reason = condition.problem().unwrap_or_else(alone);
    GatewayError::Unavailable {
        detail: format!("this node cannot serve the request; use another one ({reason})"),
        unknown: has_begun,
    }
}
