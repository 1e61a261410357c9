// The client and the service host. The test fixture is in `@troupe/sdk/testing`.

export { Client, connect, type FailOptions, type InstanceSummary, type ListOptions } from "./client/client.js";
export type { ActorHandle, InstanceHandle, WorkflowHandle } from "./client/instances.js";
export type { MessageHandle, MessageStatus } from "./client/message.js";
export type { Output, OutputEvent, OutputOptions } from "./client/output.js";
export type { Run, RunStatus } from "./client/run.js";
export type { ReadOptions, WriteOptions } from "./client/transport.js";
export type {
  CallOptions, Decision, InstanceDetails, Receipt, SendOptions, StartOptions, WorkerHandle,
} from "./client/worker.js";
export type { ConnectOptions } from "./cluster.js";
export {
  FinalError, NotDelivered, OutcomeUnknown, RetryableError, TroupeError, WorkerFailed, type Issue,
} from "./errors.js";
export { context, type Context } from "./host/context.js";
export { serve, startHost, type Host, type HostOptions } from "./host/host.js";
export { service, validate, type Schema, type Service, type ServiceOptions, type ServiceStub } from "./host/service.js";
export { transaction, type Sql, type SqlDatabase, type TransactionOptions } from "./host/transaction.js";
export type { Deferred, Json, TypesOf } from "./types.js";
