//! The route table, from which both the router and the OpenAPI document are built.
//!
//! Every route must state its permission and description. Query parameters and the response type come from the
//! handler's signature; the `[…]` list after a route adds other OpenAPI details, such as the request body.

use std::sync::LazyLock;

use api::{
    AdvanceClock, BackfillRequest, DeadLetterFilter, DeployRequest, FailCallRequest, ForkRequest,
    HistoryPage, JsonText, MessageView, MigrateRequest, MomentRequest, OutboxPage, QueryRequest,
    QuotaLimits, ReactiveEvent, ReactiveView, RebalanceRequest, RecordRequest, RecoverRequest,
    RollbackRequest, SemanticsRequest, ServiceFailure, ServiceLimits, SplitRequest, StartBatch,
    StartMigration, StartRequest, TransferRequest,
};
use axum::extract::Request;
use axum::http::header;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;
use axum::{Extension, Router};
use tokio::sync::watch;

use super::cluster::metrics::{RouteLatency, Timed};
use super::cluster::{backup, health, metrics, quotas, recovery};
use super::deploys::{jobs, programs, releases, schedules, versions};
use super::history::{forks, replay, steps, stories};
use super::instances::{dead_letters, lists, messages, outbox, query, reactive, search, workers};
use super::openapi::describe::{
    Recording, also, binary, body, component, idempotent, message, optional_body, returns,
    signature, status, streams, text, traced, upgrades, waits,
};
use super::openapi::{self, Operation};
use super::services::{calls, webhooks};
use super::steering::{Steering, steer};
use super::{
    Context, authorization, cluster, console, history, instances, live, problems, services,
};
use crate::access::Permission;

/// An operation, and a function that builds its handler.
type Route = (Operation, fn(RouteLatency) -> MethodRouter<Context>);

macro_rules! routes {
    ($($tag:literal {
        $($method:ident $path:literal $need:ident => $handler:path, $id:ident $summary:literal $([$($more:expr),*])?;)*
    })*) => {
        vec![$($((
            Operation {
                method: stringify!($method),
                path: $path,
                need: Permission::$need,
                id: stringify!($id),
                tag: $tag,
                summary: $summary,
                details: vec![signature(&$handler), $($($more),*)?],
            },
            (|latency| axum::routing::$method(Timed::new($handler, latency))) as _,
        ),)*)*]
    };
}

/// Returns the routes that exist in each namespace, relative to `/v1` and `/v1/ns/{namespace}`.
fn namespace_routes() -> impl Iterator<Item = Route> {
    let routes = instance_routes().into_iter().chain(inspection_routes());
    routes
        .chain(worker_routes())
        .chain(schedule_and_dead_letter_routes())
        .chain(service_routes())
        .chain(job_routes())
}

fn instance_routes() -> Vec<Route> {
    routes! {
        "Messages" {
            post "/workers/{name}/messages" Send => messages::send_to_name,
                sendMessage "Sends a message to a worker, whose `key` option selects the instance." [message];
            post "/workers/{name}/instances/{key}/messages" Send => messages::send_to_instance,
                sendMessageToInstance "Sends a message to an instance." [message];
            post "/webhooks/{webhook}" Nothing => webhooks::post,
                receiveWebhook "Delivers a provider's event to a worker. The webhook's own signature or token authorizes it."
                [body::<JsonText>, traced];
            get "/messages/{id}" Outcome => stories::message,
                getMessage "Returns the status and outcome of a message." [returns::<MessageView>, waits];
            delete "/messages/{id}" Outcome => stories::cancel,
                cancelMessage "Cancels a delayed message, for a client that may send to its receiver."
                [returns::<MessageView>];
            get "/messages/{id}/trace" Read => stories::trace,
                getMessageTrace "Lists all messages that the same request caused.";
            get "/workers/{name}/instances/{key}/outbox" Read => outbox::page_or_stream,
                getOutbox "Returns the output of an instance, as a page or a stream." [returns::<OutboxPage>, streams];
        }
        "Instances" {
            post "/workers/{name}/instances" Send => instances::start::post,
                startInstance "Starts a run. A workflow attaches to an existing run with the same input; any other running instance gives 409 without `if_exists`."
                [optional_body::<StartRequest>, idempotent, waits, also::<202>];
            get "/workers/{name}/instances" Read => lists::list_of_name,
                listWorkerInstances "Lists the instances of a worker.";
            get "/instances" Read => lists::list,
                listInstances "Lists the instances of all workers.";
            get "/instances/counts" Read => lists::count,
                countInstances "Counts instances by worker and status.";
            get "/problems" Read => lists::overview::problems,
                listProblems "Groups the instances that need attention by worker, error code and line.";
            get "/activity" Read => lists::overview::activity,
                getActivity "Returns the turns, starts and failures per minute, for the last day.";
            get "/workers/{name}/instances/{key}" Read => instances::get,
                getInstance "Returns the status, state and result of an instance.";
            get "/workers/{name}/instances/{key}/result" Outcome => instances::results::show,
                getResult "Returns the result of a run, or 202 if it has not ended." [also::<202>];
            get "/workers/{name}/instances/{key}/mailbox" Read => instances::runs::mailbox,
                getMailbox "Lists the messages that an instance has not processed yet.";
            get "/workers/{name}/early-messages" Read => instances::early_messages::list,
                listEarlyMessages "Lists the messages that wait for the start of a workflow's runs.";
            get "/workers/{name}/instances/{key}/runs" Read => instances::runs::list,
                listRuns "Lists the runs of an instance, newest first.";
            delete "/workers/{name}/instances/{key}" Operate => instances::kill,
                killInstance "Kills or cancels an instance." [idempotent, waits, also::<202>];
            post "/workers/{name}/instances/{key}/pause" Operate => instances::pause,
                pauseInstance "Pauses an instance; its messages queue." [traced];
            post "/workers/{name}/instances/{key}/resume" Operate => instances::resume,
                resumeInstance "Resumes a paused instance, or a suspended one on the deployed script." [traced, optional_body::<api::ResumeDecision>];
            post "/workers/{name}/instances/{key}/restart" Operate => instances::restart,
                restartInstance "Starts a new run in the deployed script, with the last run's state and mailbox."
                [idempotent];
            post "/unblock" Operate => instances::unblock,
                unblockInstance "Ends the deadlock that an instance is part of or waits for." [body::<api::UnblockRequest>];
            post "/workers/{name}/instances/{key}/erase" Erase => instances::erasure::erase,
                eraseInstance "Permanently removes an instance with its history, output, replies and dead letters, and lists its children and recipients.";
            post "/workers/{name}/instances/{key}/calls/{call}/retry" Operate => calls::retry,
                retryCall "Retries an open service call now, with the same idempotency key." [traced];
            post "/workers/{name}/instances/{key}/calls/{call}/answer" Operate => calls::answer,
                answerCall "Completes an open service call with the given reply." [body::<JsonText>, traced];
            post "/workers/{name}/instances/{key}/calls/{call}/fail" Operate => calls::fail,
                failCall "Fails an open service call with a final error." [body::<FailCallRequest>, traced];
        }
    }
}

fn inspection_routes() -> Vec<Route> {
    routes! {
        "Queries" {
            get "/workers/{name}/{key}/query/{query}" Read => query::run,
                queryInstance "Runs one of the worker's queries on the state of an instance.";
            post "/workers/{name}/query" Read => search::find,
                searchInstances "Filters, counts or ranks instances by an expression on their state."
                [body::<QueryRequest>];
            get "/reactive/{name}" Read => reactive::read,
                getReactiveValue "Returns the value of a reactive function, once or as a stream."
                [returns::<ReactiveView>, streams, component::<ReactiveEvent>];
        }
        "Live values" {
            get "/workers/{name}/instances/{key}/watch/{query}" Read => live::watch::query,
                watchQuery "Returns the value of a getter or query, once it differs from a known one."
                [returns::<api::LiveValueView>];
            get "/reactive/{name}/watch" Read => live::watch::reactive,
                watchReactiveValue "Returns the value of a reactive function, once it differs from a known one."
                [returns::<api::LiveValueView>];
            post "/user-tokens" Authenticated => live::tokens::issue,
                issueUserToken "Issues a token for one user's pages, within the client's own permissions."
                [body::<api::UserTokenRequest>, returns::<api::UserTokenView>];
        }
        "History" {
            get "/workers/{name}/instances/{key}/history" Read => history::page_or_stream,
                getHistory "Returns the history of an instance, as a page or a stream."
                [returns::<HistoryPage>, streams];
            get "/workers/{name}/instances/{key}/calls" Read => instances::runs::calls,
                listCalls "Lists the calls in the last 2,000 steps of a run, with their keys and outcomes.";
            get "/workers/{name}/instances/{key}/states" Read => replay::show,
                getPastStates "Returns past states of an instance.";
            post "/workers/{name}/instances/{key}/states" Read => replay::show_with,
                replayWithScripts "Replays the history of an instance with the given scripts." [body::<DeployRequest>];
            get "/workers/{name}/instances/{key}/verification" Read => replay::verify,
                verifyHistory "Replays the history of an instance and compares the results.";
            get "/workers/{name}/instances/{key}/steps/{when}" Read => steps::show,
                getStep "Returns the commands, state changes and messages of one step.";
            get "/workers/{name}/instances/{key}/search" Read => steps::search,
                searchSteps "Finds a step by an expression on the state.";
            post "/workers/{name}/instances/{key}/fork" Read => forks::make,
                forkInstance "Simulates an instance from a past step with other inputs. Changes nothing."
                [body::<ForkRequest>];
            post "/workers/{name}/instances/{key}/recording" Read => replay::record_instance,
                recordInstance "Records the inputs of an instance and its children, for a test."
                [body::<RecordRequest>, returns::<Recording>];
            post "/recordings" Read => replay::record,
                createRecording "Records the inputs of several instances or of a story, for a test."
                [body::<RecordRequest>, returns::<Recording>];
            post "/moments" Read => replay::moment,
                getStatesAt "Returns the states of several instances at one point in time." [body::<MomentRequest>];
        }
    }
}

fn worker_routes() -> Vec<Route> {
    routes! {
        "Workers" {
            get "/programs" Read => programs::list,
                listWorkers "Lists the deployed workers.";
            post "/programs" Deploy => programs::deploy,
                deploy "Compiles and deploys scripts, either all or none." [body::<DeployRequest>];
            get "/programs/{name}" Read => programs::show,
                getWorker "Returns a deployed worker.";
            get "/programs/{name}/versions" Read => versions::list,
                listVersions "Lists the programs that were deployed for a worker, newest first.";
            get "/programs/{name}/versions/{hash}" Read => versions::show,
                getVersion "Returns the source, options, queries and handlers of one version of a worker.";
            delete "/programs/{name}" Deploy => programs::undeploy,
                undeploy "Undeploys a worker. Running instances continue.";
            post "/programs/{name}/rollback" Deploy => programs::rollback,
                rollback "Restores the previous program of a worker, and migrates its instances back."
                [body::<MigrateRequest>, idempotent];
            get "/releases" Read => releases::list,
                listReleases "Lists the releases of projects, with the instances that run each.";
            post "/releases/rollback" Deploy => releases::rollback,
                rollbackProject "Restores an earlier release of a project, and migrates its instances back."
                [body::<RollbackRequest>, idempotent];
            post "/workers/{name}/pause" Operate => workers::pause,
                pauseWorker "Pauses all instances of a worker, and holds its queued work.";
            post "/workers/{name}/resume" Operate => workers::resume,
                resumeWorker "Resumes all instances of a worker.";
            post "/workers/{name}/cancel" Operate => workers::cancel,
                cancelWorker "Cancels all instances of a worker, and discards its queued work.";
            post "/workers/{name}/kill" Operate => workers::kill,
                killWorker "Kills all instances of a worker, and discards its queued work.";
            get "/quota" Read => quotas::show,
                getQuota "Returns the quota and usage of the namespace.";
            post "/quota" Admin => quotas::set,
                setQuota "Replaces the quota of the namespace." [body::<QuotaLimits>];
            delete "/quota" Admin => quotas::clear,
                clearQuota "Removes the quota of the namespace.";
        }
    }
}

fn schedule_and_dead_letter_routes() -> Vec<Route> {
    routes! {
        "Schedules" {
            get "/schedules" Read => schedules::list,
                listSchedules "Lists the schedules.";
            post "/schedules/{name}/pause" Operate => schedules::pause,
                pauseSchedule "Stops a schedule from starting runs.";
            post "/schedules/{name}/resume" Operate => schedules::resume,
                resumeSchedule "Resumes a schedule from its next time.";
            post "/schedules/{name}/trigger" Operate => schedules::trigger,
                triggerSchedule "Starts a scheduled run now.";
            post "/schedules/{name}/backfill" Operate => schedules::backfill,
                backfillSchedule "Starts runs for past times that have none." [body::<BackfillRequest>];
        }
        "Dead letters" {
            get "/dead-letters" Read => dead_letters::list,
                listDeadLetters "Lists the messages that could not be processed.";
            get "/dead-letters/counts" Read => dead_letters::count,
                countDeadLetters "Counts the matching dead letters by worker and error code.";
            get "/dead-letters/{shard}/{number}" Read => dead_letters::show,
                getDeadLetter "Returns a dead letter.";
            post "/dead-letters/retry" Operate => dead_letters::retry_all,
                retryDeadLetters "Retries all matching dead letters." [body::<DeadLetterFilter>];
            post "/dead-letters/discard" Operate => dead_letters::discard_all,
                discardDeadLetters "Discards all matching dead letters." [body::<DeadLetterFilter>];
            post "/dead-letters/{shard}/{number}/retry" Operate => dead_letters::retry,
                retryDeadLetter "Retries a dead letter." [traced, status::<202>];
            delete "/dead-letters/{shard}/{number}" Operate => dead_letters::discard,
                discardDeadLetter "Discards a dead letter." [traced];
        }
    }
}

fn service_routes() -> Vec<Route> {
    routes! {
        "Services" {
            get "/services" Read => services::list,
                listServices "Lists the services that scripts use, and whether each is available.";
            get "/services/{service}/requests" Read => services::requests,
                listServiceRequests "Lists the requests that a service has not answered yet.";
            get "/services/{service}/connect" Serve => services::socket::connect,
                connectService "Opens the WebSocket over which a process provides a service." [upgrades];
            post "/services/{service}/requests/{request}/answer" Serve => services::deferred::answer,
                answerRequest "Answers a request that a service has deferred." [body::<JsonText>];
            post "/services/{service}/requests/{request}/fail" Serve => services::deferred::fail,
                failRequest "Fails a request that a service has deferred." [body::<ServiceFailure>];
            get "/limits" Read => services::limits::list,
                listLimits "Lists the limits of services and HTTP hosts, and their use.";
            post "/limits/services/{service}" Admin => services::limits::set,
                setServiceLimit "Replaces the rate and the concurrency of a service." [body::<ServiceLimits>];
            delete "/limits/services/{service}" Admin => services::limits::clear,
                clearServiceLimit "Removes the limits of a service.";
            post "/limits/hosts/{host}" Admin => services::limits::set,
                setHostLimit "Replaces the rate and the concurrency of an HTTP host." [body::<ServiceLimits>];
            delete "/limits/hosts/{host}" Admin => services::limits::clear,
                clearHostLimit "Removes the limits of an HTTP host.";
        }
    }
}

fn job_routes() -> Vec<Route> {
    routes! {
        "Jobs" {
            post "/migrations" Deploy => jobs::start_migration,
                startMigration "Starts to migrate the running instances of a worker in the background." [body::<StartMigration>, status::<202>];
            get "/migrations" Read => jobs::list_migrations,
                listMigrations "Lists the recent migrations.";
            get "/migrations/{job}" Read => jobs::show_migration,
                getMigration "Returns the progress or result of a migration.";
            delete "/migrations/{job}" Deploy => jobs::cancel_migration,
                cancelMigration "Stops a migration. Migrated instances stay migrated.";
            post "/batches" Operate => jobs::start_batch,
                startBatch "Starts to apply an action to many instances in the background." [body::<StartBatch>, status::<202>];
            get "/batches" Read => jobs::list_batches,
                listBatches "Lists the recent batches.";
            get "/batches/{job}" Read => jobs::show_batch,
                getBatch "Returns the progress or result of a batch.";
            get "/batches/{job}/runs" Read => jobs::list_selected_runs,
                listBatchRuns "Lists the runs that a batch with a decision has selected, with their requests.";
            delete "/batches/{job}" Operate => jobs::cancel_batch,
                cancelBatch "Stops a batch. Its earlier actions remain.";
        }
    }
}

/// Returns the routes that belong to no namespace.
fn cluster_routes() -> impl Iterator<Item = Route> {
    administration_routes().into_iter().chain(node_routes())
}

fn administration_routes() -> Vec<Route> {
    routes! {
        "Cluster" {
            get "/v1/cluster" Status => cluster::show,
                getCluster "Returns the nodes, groups and shards, as seen by the responding node.";
            get "/v1/cluster/backlog" Status => workers::backlog,
                listBacklogs "Lists the workers that have a backlog or are paused.";
            post "/v1/cluster/backup" Admin => backup::make,
                createBackup "Streams a consistent backup of the running cluster." [binary];
            delete "/v1/cluster/backup" Admin => backup::release,
                releaseBackup "Releases the resources of a backup, which otherwise expire after five minutes.";
            get "/v1/cluster/requests" Admin => cluster::pause::requests,
                countRequests "Counts the open requests to each service, in all namespaces.";
            post "/v1/cluster/resume" Admin => cluster::pause::resume,
                resumeCluster "Ends the pause of a restored cluster." [optional_body::<api::ResumeCluster>];
            post "/v1/cluster/confirm-clocks" Admin => cluster::confirm_clocks,
                confirmClocks "Makes the cluster follow a jump of its nodes' clocks.";
            post "/v1/cluster/compaction" Admin => cluster::compaction::start,
                startCompaction "Starts to remove deleted data from the state and log files of all nodes.";
            get "/v1/cluster/compaction" Admin => cluster::compaction::status,
                getCompaction "Returns the progress and the result of the last compaction on each node.";
            get "/v1/cluster/erasures" Admin => instances::erasure::list,
                listErasures "Returns the erasures of all namespaces, which a restore can repeat.";
            get "/v1/cluster/time-zones" Status => cluster::time_zones::show,
                getTimeZones "Returns the version of the time zone rules.";
            post "/v1/cluster/time-zones" Admin => cluster::time_zones::load,
                loadTimeZones "Replaces the time zone rules with a later release." [body::<api::TimeZonesRequest>];
            post "/v1/cluster/rebalance" Admin => cluster::rebalance,
                rebalance "Spreads leaders and replicas evenly, by count and load."
                [optional_body::<RebalanceRequest>];
            post "/v1/cluster/split" Admin => cluster::split,
                splitGroups "Splits groups of shards in half, which cannot be undone." [optional_body::<SplitRequest>];
            post "/v1/cluster/semantics" Admin => cluster::raise_semantics,
                raiseSemantics "Raises the semantics version, once all nodes support it." [body::<SemanticsRequest>];
            post "/v1/cluster/shards/{shard}/transfer" Admin => cluster::transfer,
                transferLeadership "Transfers the leadership of a shard's group to another replica."
                [body::<TransferRequest>];
            post "/v1/cluster/shards/{shard}/recover" Admin => recovery::recover_shard,
                recoverShard "Recovers a shard's group from one replica, after it has lost its quorum."
                [body::<RecoverRequest>];
            post "/v1/cluster/system/recover" Admin => recovery::recover_system,
                recoverSystemGroup "Recovers the system group from the responding node." [body::<RecoverRequest>];
            delete "/v1/cluster/nodes/{node}" Admin => cluster::remove,
                removeNode "Removes a node that is permanently gone.";
            post "/v1/cluster/nodes/{node}/drain" Admin => cluster::drain,
                drainNode "Moves all leaders and replicas off a node.";
            post "/v1/cluster/nodes/{node}/undrain" Admin => cluster::undrain,
                undrainNode "Allows a drained node to hold replicas again.";
        }
    }
}

fn node_routes() -> Vec<Route> {
    routes! {
        "Node" {
            get "/healthz" Nothing => health::live,
                getHealth "Succeeds while the process is running.";
            get "/readyz" Nothing => health::ready,
                getReadiness "Reports whether the node can serve requests." [also::<503>];
            get "/metrics" Status => metrics::show,
                getMetrics "Returns the node's metrics in the Prometheus text format." [text];
            get "/openapi.json" Nothing => document,
                getOpenApi "Returns the OpenAPI document." [returns::<serde_json::Value>];
            get "/v1/whoami" Authenticated => authorization::who,
                whoAmI "Returns the client's name and permissions.";
            get "/v1/sign-in" Nothing => console::sign_in,
                getSignIn "Lists the identity providers at which the console can sign users in.";
            post "/v1/sign-in/{provider}/token" Nothing => console::token,
                exchangeTokens "Forwards the console's OAuth token request, a form, with the client secret."
                [returns::<serde_json::Value>];
            get "/v1/info" Authenticated => console::info,
                getInfo "Returns the node's name and version, and the URL of the trace viewer.";
            get "/v1/namespaces" Authenticated => console::namespaces,
                listNamespaces "Lists the namespaces in which the client has a permission.";
            get "/v1/dev/clock" Status => cluster::clock::show,
                getClock "Returns the time of a development node's test clock.";
            post "/v1/dev/clock" Admin => cluster::clock::advance,
                advanceClock "Advances the test clock, and fires the timers on the way." [body::<AdvanceClock>];
            get "/v1/live" Nothing => live::socket::connect,
                connectLive "Opens the WebSocket of a page. A user token in its first frame authorizes it." [upgrades];
            post "/v1/answers/{answer}" Nothing => webhooks::callbacks::post,
                completeWebhook "Completes a call that waits for a webhook. The address itself authorizes it."
                [body::<JsonText>];
        }
    }
}

pub(super) fn router(context: Context) -> Router {
    let access = context.access.clone();
    let is_held = context.is_held.clone();
    let steering = from_fn_with_state(Steering::new(&context), steer);
    let pages = context.console.then(console::router);
    // Nested routers would rewrite the URI of every request.
    let other_namespaces = mount(&context, ("/v1/ns/{namespace}", "/v1"), namespace_routes());
    let namespaces = mount(&context, ("/v1", "/v1"), namespace_routes()).merge(other_namespaces);
    let routes = mount(&context, ("", ""), cluster_routes())
        .merge(pages.unwrap_or_default())
        .merge(namespaces.route_layer(steering))
        .fallback(problems::not_found)
        .method_not_allowed_fallback(problems::method_not_allowed)
        .with_state(context)
        .layer(axum::middleware::map_response(super::hiding::hide));
    let routes = if *is_held.borrow() {
        routes.layer(from_fn(move |request, next| {
            hold(is_held.subscribe(), request, next)
        }))
    } else {
        routes
    };
    match access {
        Some(access) => routes.layer(Extension(access)),
        None => routes,
    }
}

/// Delays a request to the API while `is_held` is true.
async fn hold(mut is_held: watch::Receiver<bool>, request: Request, next: Next) -> Response {
    if request.uri().path().starts_with("/v1/") {
        // This cannot fail, because the router owns a sender.
        let _ = is_held.wait_for(|is_held| !is_held).await;
    }
    next.run(request).await
}

/// Wraps each route in its permission check and its latency metric, whose label starts with `label_prefix`.
fn mount(
    context: &Context,
    (prefix, label_prefix): (&str, &'static str),
    routes: impl IntoIterator<Item = Route>,
) -> Router<Context> {
    let mut router = Router::new();
    for (
        Operation {
            method, path, need, ..
        },
        handler,
    ) in routes
    {
        let handler = handler(context.request_latencies.route(method, label_prefix, path));
        let path = &format!("{prefix}{path}");
        let check = from_fn(move |request, next| authorization::check(need, request, next));
        router = match context.access {
            Some(_) => router.route(path, handler.layer(check)),
            None => router.route(path, handler),
        };
    }
    router
}

fn operations(routes: impl IntoIterator<Item = Route>) -> Vec<Operation> {
    routes.into_iter().map(|(operation, _)| operation).collect()
}

/// Returns the OpenAPI document.
#[must_use]
pub fn specification() -> serde_json::Value {
    openapi::document(
        &operations(namespace_routes()),
        &operations(cluster_routes()),
    )
}

async fn document() -> Response {
    static DOCUMENT: LazyLock<String> = LazyLock::new(|| format!("{:#}", specification()));
    (
        [(header::CONTENT_TYPE, "application/json")],
        DOCUMENT.as_str(),
    )
        .into_response()
}

#[cfg(test)]
mod tests;
