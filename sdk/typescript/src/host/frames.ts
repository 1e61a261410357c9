// The frames that a node sends on the service socket.

import { TroupeError } from "../errors.js";
import type { TraceHeaders } from "../tracing.js";

export interface RequestFrame extends TraceHeaders {
  type: "request";
  id: string;
  key: string;
  attempt: number;
  timeout_ms: number;
  body: unknown;
}

export interface AckFrame {
  type: "ack";
  seq: number;
  wanted: boolean;
  error?: string;
}

export type Frame =
  | RequestFrame
  | AckFrame
  | { type: "welcome"; max_bytes: number }
  | { type: "cancel"; id: string }
  | { type: "drain" }
  | { type: "fault"; code: string; detail: string };

/** Parses one line of a message. Frames of unknown types are returned too, and must be ignored. */
export function parseFrame(line: string): Frame {
  let frame: Frame | null | undefined;
  try {
    frame = JSON.parse(line) as Frame | null;
  } catch {
    // Reported below, with the text.
  }
  if (frame && isComplete(frame)) return frame;
  throw new TroupeError("E-bad-frame", `the node sent a malformed frame: ${line.slice(0, 100)}`);
}

function isComplete(frame: Frame): boolean {
  switch (frame.type) {
    case "request":
      return typeof frame.id === "string" && typeof frame.key === "string" && typeof frame.timeout_ms === "number";
    case "ack":
      return typeof frame.seq === "number";
    case "welcome":
      return typeof frame.max_bytes === "number";
    default:
      return typeof frame.type === "string";
  }
}
