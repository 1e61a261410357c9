// The client and the service host. The test fixture is in `@troupe/sdk/testing`, and the client for pages in
// `@troupe/sdk/browser`.

export { Client, connect, type FailOptions } from "./client/client.js";
export type { ActorHandle, InstanceHandle, WorkflowHandle } from "./client/instances.js";
export type { InstanceSummary, LabelRange, LabelValue, ListOptions, Page, PageOptions } from "./client/list.js";
export type { AggregateOptions, Group, Match, SearchOptions } from "./client/search.js";
export type { MessageHandle, MessageStatus } from "./client/message.js";
export type { Output, OutputEvent, OutputOptions } from "./client/output.js";
export type { Run, RunStatus } from "./client/run.js";
export type { ReadOptions, WriteOptions } from "./client/transport.js";
export type { UserGrant, UserToken, UserTokenOptions } from "./client/user-token.js";
export type { LiveValue, Watch } from "./client/watch.js";
export type {
  CallOptions, Decision, EraseOptions, Erasure, InstanceDetails, Receipt, SendOptions, StartOptions, WorkerHandle,
} from "./client/worker.js";
export type { ConnectOptions } from "./cluster.js";
export {
  FinalError, NotDelivered, OutcomeUnknown, RetryableError, TroupeError, WorkerFailed, type Issue,
} from "./errors.js";
export { context, type Context } from "./host/context.js";
export { serve, startHost, type Host, type HostOptions } from "./host/host.js";
export { service, validate, type Schema, type Service, type ServiceOptions, type ServiceStub } from "./host/service.js";
export { transaction, type Sql, type SqlDatabase, type TransactionOptions } from "./host/transaction.js";
export type { Deferred, Json, JsonInput, TypesOf } from "./types.js";
