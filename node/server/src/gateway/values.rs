//! Computes the getters and queries of instances on this node. Nothing is logged.

use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::query::InstanceView;
use cluster::record::InstanceStatus;
use cluster::tables::ForeignRows;
use transport::Address;
use vm::{Data, Identity, Program, QueryContext, QueryReader, Semantics, Worker};

use super::queries::{InstanceVersion, StoredRun};
use super::{Consistency, Gateway, GatewayError};

/// The state from which a value is computed.
pub(crate) enum LoadedRun {
    /// A copy of a large run that the local replica has already decoded.
    Cached(ProgramId, Box<Worker>),
    Stored(Box<InstanceView>),
    Missing,
}

impl LoadedRun {
    /// Returns the version of the state. A cached run is at least as new as `known`, which was read before it.
    pub(crate) fn version(&self, known: Option<InstanceVersion>) -> Option<InstanceVersion> {
        match self {
            LoadedRun::Cached(..) => known,
            LoadedRun::Stored(view) => Some(InstanceVersion::of(view)),
            LoadedRun::Missing => None,
        }
    }
}

impl Gateway {
    /// Reads a getter or query once. An actor that does not exist has its initial fields.
    ///
    /// # Errors
    /// If the instance or the query does not exist, the query throws, or the shard cannot be read.
    pub async fn read_value(
        &self,
        address: &Address,
        query: (&str, &Data),
        consistency: Consistency,
    ) -> Result<Data, GatewayError> {
        let mut run = self.load_run(address, consistency).await?;
        if matches!(run, LoadedRun::Missing)
            && consistency == Consistency::Linearisable
            && self.await_arrivals(address).await?
        {
            run = self.load_run(address, consistency).await?;
        }
        let is_actor = |program: std::sync::Arc<Program>| program.is_actor(address.name());
        if matches!(run, LoadedRun::Missing) && !self.deployed(address).await.is_some_and(is_actor)
        {
            return Err(self.unknown_instance(address).await);
        }
        self.compute_value(address, run, query, QueryReader::Client)
            .await
    }

    pub(crate) async fn load_run(
        &self,
        address: &Address,
        consistency: Consistency,
    ) -> Result<LoadedRun, GatewayError> {
        let shard = self.shard_of(address)?;
        let is_linearisable = consistency == Consistency::Linearisable;
        let cached = self
            .groups
            .large_run((shard, address.clone()), is_linearisable);
        if let Some((program, run)) = cached.await {
            return Ok(LoadedRun::Cached(program, Box::new(run)));
        }
        let view = if self.supports(Semantics::has_live_values) {
            let query = StoredRun(address.clone());
            self.query_shard(shard, query, consistency).await?
        } else {
            self.instance(address, consistency).await?.map(|it| it.view)
        };
        Ok(view.map_or(LoadedRun::Missing, |view| LoadedRun::Stored(Box::new(view))))
    }

    /// Returns whether a run is that of a deleted actor, whose next object will come from the deployed program.
    async fn is_deleted(&self, address: &Address, run: &LoadedRun) -> Result<bool, GatewayError> {
        Ok(match run {
            LoadedRun::Stored(view) if view.status == InstanceStatus::Completed => {
                let program = self.program(view.program, address).await?;
                program.is_actor(address.name())
            }
            _ => false,
        })
    }

    pub(crate) async fn compute_value(
        &self,
        address: &Address,
        run: LoadedRun,
        (name, arguments): (&str, &Data),
        reader: QueryReader,
    ) -> Result<Data, GatewayError> {
        let run = if self.is_deleted(address, &run).await? {
            LoadedRun::Missing
        } else {
            run
        };
        let id = match &run {
            LoadedRun::Cached(program, _) => *program,
            LoadedRun::Stored(view) => view.program,
            LoadedRun::Missing => self.require_worker(address).await?,
        };
        let program = self.program(id, address).await?;
        let mut limits = self.limits().clone();
        limits.time_zones.clone_from(&self.system().time_zones);
        let shard = self.shard_of(address)?;
        let (address, name, arguments) = (address.clone(), name.to_owned(), arguments.clone());
        let now_ms = self.now_ms();
        let compute = move |rows: ForeignRows| {
            let context = QueryContext {
                reader,
                now_ms,
                limits: &limits,
                semantics: vm::semantics::LATEST,
                rows: &*rows,
            };
            let query = (name.as_str(), arguments.as_array().unwrap_or_default());
            let result = decode(&program, &address, run)?.query(&program, query, &context, &mut 0);
            let result = result.ok_or_else(|| unknown_query(&program, address.name(), &name))?;
            result.map_err(|error| GatewayError::QueryFailed(error.to_string()))
        };
        let computed = self.with_rows(Some(shard), |rows| {
            tokio::task::spawn_blocking(|| compute(rows))
        });
        computed.await.map_err(|error| internal(&error))?
    }
}

fn decode(program: &Program, address: &Address, run: LoadedRun) -> Result<Worker, GatewayError> {
    let snapshot = match run {
        LoadedRun::Cached(_, run) => return Ok(*run),
        LoadedRun::Stored(view) => view.snapshot,
        LoadedRun::Missing => None,
    };
    if let Some(snapshot) = snapshot {
        return script::run(program, &snapshot).map_err(|error| internal(&error));
    }
    let identity = Identity {
        address: vm::Address::keyed(address.name(), address.key().unwrap_or_default()),
        run: [0; 16],
    };
    Worker::new(program, address.name(), identity).map_err(|error| internal(&error))
}

fn internal(error: &dyn std::fmt::Display) -> GatewayError {
    GatewayError::QueryFailed(format!("internal error in the query: {error}"))
}

fn unknown_query(program: &Program, worker: &str, query: &str) -> GatewayError {
    let known = program.queries(worker);
    let has = if known.is_empty() {
        "define one as a getter of a class, or with the `query` option".to_owned()
    } else {
        format!(
            "a field needs a getter; available queries: {}",
            known.join(", ")
        )
    };
    GatewayError::NotFound(format!("`{worker}` has no query `{query}`; {has}"))
}
