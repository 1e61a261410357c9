// Arranges the messages of a story in lanes, in time and as a causal tree.
import type { Schemas } from "../../api/client";

export type Message = Schemas["StoryMessage"];

export interface Entry {
  message: Message;
  /** The position in time, counted from 1. */
  number: number;
  /** The time since the first message. */
  offsetMs: number;
  /** The message whose processing sent this one, if it is loaded. */
  cause?: Entry;
  /** The number of causes above this message. */
  depth: number;
}

export interface Story {
  /** The messages in the order in which they were processed. */
  entries: Entry[];
  /** The same messages, each followed by those that it caused. */
  tree: Entry[];
  /** The recipients, in order of appearance. */
  lanes: string[];
  /** The messages that an instance processed in a step. They are the positions of the time bar. */
  moments: Entry[];
}

function groupBy<Key, Item>(items: Item[], keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return groups;
}

/** Sorts by time. Within one millisecond, only the step numbers tell the order of an instance's messages. */
function inProcessingOrder(messages: Message[]): Message[] {
  const byTime = messages.toSorted((one, other) => one.at_ms - other.at_ms);
  const processed = byTime.filter(({ step }) => step != null);
  const lastFirst = processed.toSorted((one, other) => (other.step ?? 0) - (one.step ?? 0));
  const remaining = groupBy(lastFirst, ({ to }) => to);
  return byTime.map((message) => (message.step == null ? message : (remaining.get(message.to)?.pop() ?? message)));
}

/** Uses a stack, because a chain of messages can be deeper than the call stack. */
function inTreeOrder(entries: Entry[]): Entry[] {
  const effects = groupBy(entries.toReversed(), ({ cause }) => cause);
  const open = [...(effects.get(undefined) ?? [])];
  const tree: Entry[] = [];
  for (let entry = open.pop(); entry; entry = open.pop()) {
    entry.depth = entry.cause ? entry.cause.depth + 1 : 0;
    tree.push(entry);
    open.push(...(effects.get(entry) ?? []));
  }
  return tree;
}

/** Builds a story from its loaded pages, which can overlap while it grows. */
export function buildStory(pages: Schemas["StoryView"][]): Story {
  const distinct = new Map(pages.flatMap((page) => page.messages).map((message) => [message.id, message]));
  const messages = inProcessingOrder([...distinct.values()]);
  const lanes = [...new Set(messages.map(({ to }) => to))];
  const startMs = messages[0]?.at_ms ?? 0;
  const entries = messages.map((message, index): Entry => ({
    message,
    number: index + 1,
    offsetMs: Math.max(0, message.at_ms - startMs),
    depth: 0,
  }));
  const byId = new Map(entries.map((entry) => [entry.message.id, entry]));
  for (const entry of entries) entry.cause = byId.get(entry.message.cause ?? "");
  return { entries, tree: inTreeOrder(entries), lanes, moments: entries.filter(({ message }) => message.step != null) };
}

/** Returns what a trace calls the message, after the step that sent it. */
export function nameOf({ name, within, kind }: Message): string {
  return within && name ? `${within}: ${name}` : (name ?? kind);
}
