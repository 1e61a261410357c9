// Generated from /openapi.json by `check.sh --update`. Do not edit.

export interface Wire {
  Accepted: {
    created?: boolean | null;
    due_ms?: number | null;
    duplicate?: boolean;
    first?: string | null;
    instance?: string | null;
    left?: Wire["TerminationView"] | null;
    message: string;
    outcome?: Wire["Outcome"] | null;
    run?: string | null;
    trace: string;
  };
  CallErrorView: {
    at_ms: number;
    code: string;
    message: string;
    status?: number | null;
  };
  CallView: {
    attempts: number;
    expires_ms?: number | null;
    id: string;
    last_error?: Wire["CallErrorView"] | null;
    next_retry_ms?: number | null;
    note?: string | null;
    request?: Wire["JsonText"] | null;
    service: string;
    status: string;
  };
  Erasure: {
    children?: string[];
    dead_letters: number;
    found: boolean;
    instance: string;
    killed: boolean;
    outputs: number;
    partial?: boolean;
    recipients?: string[];
    steps: number;
  };
  ErrorView: {
    code: string;
    message: string;
    stack?: Wire["StackFrame"][];
    value?: Wire["JsonText"] | null;
  };
  FrameView: {
    at: Wire["LineView"];
    function: string;
  };
  InstancePage: {
    indexing?: boolean;
    instances: Wire["InstanceSummary"][];
    next?: string | null;
  };
  InstanceSummary: {
    ended_ms?: number | null;
    error?: Wire["ErrorView"] | null;
    key: string;
    labels?: {
      [key: string]: string;
    };
    name: string;
    present_name?: string | null;
    program: string;
    shard: number;
    started_ms: number;
    status: string;
    step: number;
    wait_state?: string | null;
    waiting_for?: string | null;
    waits_at?: Wire["LineView"] | null;
  };
  InstanceView: {
    calls?: Wire["CallView"][];
    can_continue?: boolean | null;
    children?: string[];
    computed?: Wire["ReactiveView"] | null;
    deadlock?: string | null;
    ended_ms?: number | null;
    error?: Wire["ErrorView"] | null;
    history_first: number;
    is_class?: boolean;
    is_worker_paused?: boolean;
    key: string;
    labels?: {
      [key: string]: string;
    };
    labels_error?: string | null;
    mailbox: number;
    model?: Wire["WorkerModel"] | null;
    name: string;
    node?: string | null;
    parent?: string | null;
    present_name?: string | null;
    program: string;
    remarks?: string[];
    result?: Wire["JsonText"] | null;
    run: string;
    shard: number;
    size?: Wire["SizeView"] | null;
    stacks?: Wire["StackView"][];
    started_ms: number;
    state: Wire["JsonText"][];
    state_names?: (string | null)[];
    status: string;
    step: number;
    survives_cancel?: boolean;
    undoes?: boolean;
    undos?: string[];
    unresolved?: Wire["UnresolvedView"][];
    wait_state?: string | null;
    waits?: Wire["OpenWaitView"][];
    waits_at?: Wire["LineView"] | null;
    waits_for?: string[];
    waits_until_ms?: number | null;
  };
  JsonText: unknown;
  LineView: {
    column: number;
    file: string;
    line: number;
    text: string;
  };
  LiveValueView: {
    value?: Wire["JsonText"] | null;
    version?: string | null;
  };
  MessageView: {
    applied?: Wire["StoryMessage"] | null;
    due_ms?: number | null;
    id: string;
    outcome?: Wire["Outcome"] | null;
    reply?: Wire["JsonText"] | null;
    status: string;
  };
  OpenWaitView: {
    at?: Wire["LineView"] | null;
    until_ms?: number | null;
    waits_for: string;
  };
  OutboxMessage: {
    at_ms: number;
    id: string;
    message: Wire["JsonText"];
    message_id: string;
  };
  Outcome: {
    dead_letter?: string | null;
    error?: Wire["ErrorView"] | null;
    result?: Wire["JsonText"] | null;
    status: string;
  };
  Problem: {
    code: string;
    detail: string;
    diagnostics?: string[];
    hint?: string | null;
    outcome?: Wire["Outcome"] | null;
    stack?: Wire["StackFrame"][];
    status: number;
    title: string;
    type: string;
    value?: Wire["JsonText"] | null;
  };
  QueryPage: {
    gone?: number;
    groups?: {
      [key: string]: number;
    };
    looked_at: number;
    looked_at_rows?: number;
    next?: string | null;
    rows: Wire["QueryRowView"][];
    sums?: {
      [key: string]: number;
    };
    threw?: number;
    threw_first?: string | null;
  };
  QueryRequest: {
    at_ms?: number | null;
    by?: string | null;
    cursor?: string | null;
    key?: string | null;
    limit?: number;
    select?: string | null;
    sum?: string | null;
    table?: Wire["QueryTable"] | null;
    top?: string | null;
    where?: string | null;
  };
  QueryResultView: {
    value?: Wire["JsonText"] | null;
  };
  QueryRowView: {
    instance: string;
    key?: Wire["JsonText"] | null;
    rank?: number | null;
    value: Wire["JsonText"];
  };
  QueryTable: {
    field: string;
    from?: Wire["JsonText"] | null;
    index?: string | null;
    reverse?: boolean;
    to?: Wire["JsonText"] | null;
  };
  ReactiveView: {
    error?: Wire["JsonText"] | null;
    key: string;
    name: string;
    sources: Wire["SourceView"][];
    value?: Wire["JsonText"] | null;
  };
  RunResult: {
    error?: Wire["ErrorView"] | null;
    instance: string;
    result?: Wire["JsonText"] | null;
    run: string;
    status: string;
  };
  SizeView: {
    modules?: {
      [key: string]: number;
    };
    state_bytes: number;
    stored_bytes: number;
  };
  SourceView: {
    source: string;
    version?: number | null;
  };
  StackFrame: {
    column: number;
    file: string;
    function: string;
    line: number;
  };
  StackView: {
    caller?: string | null;
    frames: Wire["FrameView"][];
    until_ms?: number | null;
    waits_for: string;
  };
  StoryMessage: {
    at_ms: number;
    cause?: string | null;
    from?: string | null;
    id: string;
    kind: string;
    name?: string | null;
    node?: string | null;
    outcome: string;
    shard: number;
    step?: number | null;
    to: string;
    within?: string | null;
  };
  TerminationView: {
    cancelled?: string[];
    children: number;
    earlier?: number;
    running?: string[];
    undos: number;
    unresolved?: Wire["UnresolvedView"][];
  };
  UnresolvedView: {
    at: string;
    count: number;
    kind: string;
    message: string;
  };
  UserTokenView: {
    expires_at_ms: number;
    token: string;
  };
  /** @enum {string} */
  WorkerModel: "workflow" | "actor" | "tree" | "reactive" | "stored-async";
}
