// Compiles statements to steps.

import type { Evaluate, Label } from "./code.ts";
import { bind, enterBlock, exportFunction, variableDeclaration } from "./declarations.ts";
import { label, received, suspend, throwing, valueOf } from "./suspensions.ts";
import { boundNames, type Node } from "./syntax.ts";
import { assign, checked, iteratorOf } from "./targets.ts";
import { END, type Exit, type Unit } from "./unit.ts";
import { writeSlot } from "./variables.ts";

/** `labels` are those that directly precede the statement. */
export function statement(unit: Unit, node: Node, labels?: string[]): void {
  FORMS[node.type](unit, node, labels);
}

const FORMS: Record<string, (unit: Unit, node: Node, labels?: string[]) => void> = {
  EmptyStatement() {},
  DebuggerStatement() {},
  ExpressionStatement: (unit, node) => node.directive ?? unit.emit(valueOf(unit, node.expression)),
  VariableDeclaration: variableDeclaration,
  FunctionDeclaration: exportFunction,
  ClassDeclaration: (unit, node) => bind(unit, node.id, unit.compilers.classValue(unit, node), true),
  BlockStatement: block,
  ThrowStatement: (unit, node) => unit.emit(throwing(valueOf(unit, node.argument))),
  BreakStatement: jump,
  ContinueStatement: jump,
  WhileStatement: loop,
  DoWhileStatement: loop,
  ForStatement: loop,
  ForInStatement: iteration,
  ForOfStatement: iteration,
  SwitchStatement: switchStatement,

  ReturnStatement(unit, node) {
    let value = node.argument ? valueOf(unit, node.argument) : () => undefined;
    if (node.argument && unit.isAsyncGenerator) value = suspend(unit, "await", value);
    if (unit.exits.some(exit => exit.cleanUp)) {
      value = unit.keep(value);
      unit.unwind(0);
    }
    unit.emit(value, END, END);
  },
  IfStatement(unit, node) {
    const otherwise = label(), end = label();
    const branch = (body: Node): void =>
      body.type === "FunctionDeclaration" ? block(unit, { ...body, body: [body] } as Node) : statement(unit, body);
    unit.emit(valueOf(unit, node.test), undefined, otherwise);
    branch(node.consequent);
    if (node.alternate) unit.jump(end);
    unit.place(otherwise);
    if (node.alternate) branch(node.alternate);
    unit.place(end);
  },
  LabeledStatement(unit, node, outer = []) {
    const labels = [...outer, node.label.name], end = label();
    within(unit, { labels, end, needsLabel: true }, () => statement(unit, node.body, labels));
    unit.place(end);
  },
  WithStatement(unit, node) {
    const value = valueOf(unit, node.object), scope = unit.enter(unit.isInLoop && node.hasClosure);
    scope.object = unit.declare("with", "var");
    unit.emit(assign({ write: writeSlot(unit, scope.object) }, frame => {
      const object = value(frame);
      if (object === undefined || object === null) throw new TypeError("Cannot convert undefined or null to object");
      return Object(object);
    }));
    statement(unit, node.body);
    unit.leave();
  },
  TryStatement(unit, node) {
    const body = (): void => (node.handler ? tryCatch(unit, node) : block(unit, node.block));
    if (!node.finalizer) return body();
    const finalizer = (): void => block(unit, node.finalizer);
    protect(unit, body, finalizer, finalizer);
    finalizer();
  },
};

function block(unit: Unit, node: Node): void {
  enterBlock(unit, node.body, node.hasClosure === true);
  for (const child of node.body) statement(unit, child);
  unit.leave();
}

function within(unit: Unit, exit: Exit, body: () => void): void {
  unit.exits.push(exit);
  body();
  unit.exits.pop();
}

function jump(unit: Unit, node: Node): void {
  const field = node.type === "BreakStatement" ? "end" : "next";
  const at = unit.exits.findLastIndex(
    exit => exit[field] && (node.label ? exit.labels?.includes(node.label.name) : !exit.needsLabel),
  );
  // The iterator of a loop is closed by the exit after the loop's own, which `continue` does not leave.
  unit.unwind(at + (field === "next" && unit.exits[at].hasIterator ? 2 : 1));
  unit.jump(unit.exits[at][field]!);
}

/** Emits `body`, and then `onError`, which only an error reaches. Both continue with the following step. */
function catching(unit: Unit, body: () => void, onError: (error: Evaluate) => void): void {
  const { handler } = unit, caught = label(), end = label();
  unit.handler = caught;
  body();
  unit.handler = handler;
  unit.jump(end);
  unit.place(caught);
  onError(unit.keep(received));
  unit.place(end);
}

/** Emits `body`, with a copy of `onJump` in each jump out of it, and `onError` before an error propagates. */
function protect(unit: Unit, body: () => void, onJump: () => void, onError: () => void): void {
  const { scope, handler } = unit;
  const cleanUp = (): void => {
    const inner = { scope: unit.scope, handler: unit.handler };
    Object.assign(unit, { scope, handler });
    onJump();
    Object.assign(unit, inner);
  };
  catching(unit, () => within(unit, { cleanUp }, body), error => {
    onError();
    unit.emit(throwing(error));
  });
}

function tryCatch(unit: Unit, { block: body, handler }: Node): void {
  catching(unit, () => block(unit, body), error => {
    unit.enter(unit.isInLoop && handler.hasClosure);
    for (const name of boundNames(handler.param)) unit.declare(name, "let");
    if (handler.param) bind(unit, handler.param, error, true);
    block(unit, handler.body);
    unit.leave();
  });
}

function switchStatement(unit: Unit, node: Node): void {
  const value = unit.keep(valueOf(unit, node.discriminant)), end = label();
  enterBlock(unit, node.cases.flatMap(item => item.consequent), node.hasClosure === true).isSwitch = true;
  const starts: Label[] = node.cases.map(label);
  for (const [at, { test }] of node.cases.entries()) {
    const other = test && valueOf(unit, test);
    if (other) unit.emit(frame => value(frame) === other(frame), starts[at]);
  }
  unit.jump(starts[node.cases.findIndex(item => !item.test)] ?? end);
  within(unit, { end }, () => {
    for (const [at, { consequent }] of node.cases.entries()) {
      unit.place(starts[at]);
      for (const child of consequent) statement(unit, child);
    }
  });
  unit.leave();
  unit.place(end);
}

function loop(unit: Unit, node: Node, labels?: string[]): void {
  const { init, test, update } = node, outer = unit.scope.holder, next = label(), end = label();
  const { holder } = enterBlock(unit, init ? [init] : [], node.hasClosure === true, true);
  const record = holder === outer ? undefined : holder.slot;
  const renew = (): void => void (record && unit.emit(frame => (frame[record] = frame[record].slice())));
  if (init?.type === "VariableDeclaration") variableDeclaration(unit, init);
  else if (init) unit.emit(valueOf(unit, init));
  renew();
  const start = unit.place(), testsFirst = node.type !== "DoWhileStatement";
  within(unit, { labels, end, next }, () => {
    if (test && testsFirst) unit.emit(valueOf(unit, test), undefined, end);
    statement(unit, node.body);
    unit.place(next);
    renew();
    if (update) unit.emit(valueOf(unit, update));
    if (testsFirst) unit.jump(start);
    else unit.emit(valueOf(unit, test), start);
  });
  unit.leave();
  unit.place(end);
}

function* keysOf(object: object): Generator<string> {
  for (const key in object) yield key;
}

async function* awaitEach(items: Iterable<unknown>): AsyncGenerator<unknown> {
  yield* items;
}

function iteration(unit: Unit, node: Node, labels?: string[]): void {
  const { left } = node, source = valueOf(unit, node.right), isOf = node.type === "ForOfStatement";
  const settled = (value: Evaluate): Evaluate => (node.await ? suspend(unit, "await", value) : value);
  const iterator = unit.keep(!node.await
    ? isOf ? frame => iteratorOf(source(frame)) : frame => keysOf(source(frame))
    : frame => {
      const items = source(frame);
      return items[Symbol.asyncIterator] ? checked(items[Symbol.asyncIterator]()) : awaitEach(items);
    });
  const method = unit.keep(frame => iterator(frame).next);
  const next = unit.place(), end = label(), slot = unit.temporary();
  const result = settled(frame => method(frame).call(iterator(frame)));
  unit.emit(frame => (frame[slot] = checked(result(frame))).done, end);
  const item = unit.keep(frame => frame[slot].value);
  const body = (): void => {
    enterBlock(unit, [left], node.hasClosure === true);
    bind(unit, left.declarations?.[0].id ?? left, item, left.kind === "let" || left.kind === "const");
    statement(unit, node.body);
    unit.leave();
    unit.jump(next);
  };
  const close = (): void => {
    const closed = label(), closer = unit.keep(frame => iterator(frame).return ?? undefined);
    unit.emit(frame => closer(frame) === undefined, closed);
    const outcome = settled(frame => closer(frame).call(iterator(frame)));
    unit.emit(frame => checked(outcome(frame)));
    unit.place(closed);
  };
  const closeQuietly = (): void => catching(unit, close, () => {});
  within(unit, { labels, end, next, hasIterator: isOf }, isOf ? () => protect(unit, body, close, closeQuietly) : body);
  unit.place(end);
}
