// States in one line why an instance stands still, or how it ended.
import type { ReactNode } from "react";
import { AppLink } from "../../../components/links";
import { Time } from "../../../components/Time";
import { plural } from "../../../lib/format";
import { paths } from "../../../lib/paths";
import { statusTone, type Tone } from "../../../lib/status";
import { awaitsDecision, blockingError, type Instance, isRunning, type ScopeProps, workerPaused } from "../model";
import { Due } from "./Due";

export interface Verdict {
  tone: Tone;
  title: string;
  detail?: ReactNode;
}

const ENDED: Record<string, string> = {
  completed: "Completed",
  failed: "Failed",
  cancelled: "Cancelled",
  killed: "Killed",
  restarted: "Replaced by a restart",
};

function ended(props: ScopeProps): Verdict {
  const { instance, scope } = props;
  const { status, ended_ms } = scope.earlier ?? instance;
  const at = blockingError(props)?.stack?.[0];
  return {
    tone: statusTone(status),
    title: (ENDED[status] ?? status) + (at ? ` at ${at.file}:${at.line}` : ""),
    detail: (
      <>
        {ended_ms != null && <Time ms={ended_ms} />}
        {scope.earlier && (
          <>
            {" · "}This is an earlier run.{" "}
            <AppLink href={paths.instance(instance.name, instance.key)}>Show the latest run</AppLink>
          </>
        )}
      </>
    ),
  };
}

function waiting({ waits = [], calls = [], undoes, waits_until_ms }: Instance): Verdict {
  const prefix = undoes ? "Undoing its steps: waiting" : "Waiting";
  const failing = calls.find((call) => call.last_error);
  if (failing) {
    const detail = failing.next_retry_ms != null && (
      <>
        Next attempt <Due ms={failing.next_retry_ms} />
      </>
    );
    return { tone: "warning", title: `${prefix} for ${failing.service}, which is failing`, detail };
  }
  const unserved = calls.find((call) => call.note);
  if (unserved) return { tone: "warning", title: `${prefix} for ${unserved.service}, which is not responding` };
  const [first, ...others] = new Set(waits.map((wait) => wait.waits_for.replaceAll("`", "")));
  const rest =
    others.length > 1 ? ` and ${others.length} other events` : others.map((other) => ` and ${other}`).join("");
  const detail = waits_until_ms != null && (
    <>
      Next timer <Due ms={waits_until_ms} />
    </>
  );
  // An idle class has no open wait.
  return { tone: undoes ? "warning" : "info", title: `${prefix} for ${first ?? "a message"}${rest}`, detail };
}

function suspension(instance: Instance): string {
  if (!awaitsDecision(instance)) return "The turn was rolled back, and no undo ran. Deploy a fix, then resume the run.";
  if (instance.error?.code === "E0361")
    return "A step has no attempts left. Resume the run to try again, or decide below.";
  return "Troupe has stopped before sending a request. The run continues only with a decision.";
}

export function verdictOf(props: ScopeProps): Verdict {
  const { instance, scope } = props;
  const { status, mailbox, computed, deadlock, waits_for = [], waits_until_ms } = instance;
  if (scope.earlier || !isRunning(instance)) return ended(props);
  if (status === "paused") {
    const queued = mailbox > 0 ? ` Its mailbox holds ${plural(mailbox, "message")}.` : "";
    const worker = instance.is_worker_paused ? ` ${workerPaused(instance)}` : "";
    return { tone: "warning", title: "Paused", detail: `It processes nothing until it is resumed.${queued}${worker}` };
  }
  if (status === "suspended") {
    const at = instance.error?.stack?.[0];
    const detail = suspension(instance);
    return { tone: "danger", title: `Suspended${at ? ` at ${at.file}:${at.line}` : ""}`, detail };
  }
  if (status === "backing-off") {
    const detail = waits_until_ms != null && (
      <>
        Next attempt <Due ms={waits_until_ms} />. Messages queue until then.
      </>
    );
    return { tone: "warning", title: "Backing off after an error", detail };
  }
  if (deadlock) return { tone: "danger", title: "Blocked by a deadlock", detail: deadlock };
  if (waits_for.includes("limit")) {
    const detail = "The worker has reached its limit of runs or starts. Runs are admitted in arrival order.";
    return { tone: "warning", title: "Waiting for a free slot", detail };
  }
  if (!computed) return waiting(instance);
  if (computed.error !== undefined) return { tone: "danger", title: "The function threw an error" };
  const missing = computed.sources.find((source) => source.version == null);
  if (missing) return { tone: "info", title: `Waiting for the first value of ${missing.source}` };
  return { tone: "info", title: `Watching ${plural(computed.sources.length, "source")} for changes` };
}
