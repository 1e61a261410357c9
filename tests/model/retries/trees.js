const retry = { attempts: 3, backoff: "1s" };
const timeout = "5s";
const retried = body => act((self, context) => attempt(() => body(context.config), { retry, otherwise: () => context.complete("gave up") }));
const computed = (config, request) => readState(config, () => request());
const ship = () => call(Shipping, "parcel", { timeout });

export const Stamped = retried(config => call(Bank, computed(config, () => ({ at: Date.now() })), { timeout }));

export const Random = retried(config => sequence(() => [call(Bank, computed(config, () => ({ id: crypto.randomUUID() }))), ship()]));

export const OneWay = retried(config => sequence(() => [send(Bank, computed(config, () => ({ at: Date.now() }))), ship()]));

export const InState = retried(() => withState(() => Date.now(), at => sequence(() => [delay("1s"), call(Bank, at), ship()])));

export const InBranch = retried(config => parallel(() => [call(Bank, computed(config, () => Math.random())), ship()]));

export const Quoted = retried(() => call(Http, { method: "GET", url: "https://bank.example/quote" }, quote =>
  sequence(() => [call(Bank, readState(quote, it => it.body)), ship()])));

export const Counted = act(() => withState(() => 0, count => attempt(() => sequence(() => [
  modifyState(count, n => n + 1),
  call(Bank, count, { timeout }),
]), { retry })));

export const Keyed = retried(config => sequence(() => [call(Bank, computed(config, () => ({ at: Date.now() })), { key: "charge" }), ship()]));

export const Before = act(() => withState(() => Date.now(), at => attempt(() => sequence(() => [call(Bank, at), ship()]), { retry })));

export const Undone = retried(config => saga(() => sequence(() => [
  compensate(call(Bank, computed(config, () => ({ at: Date.now() }))), call(Refunds, "all")),
  ship(),
])));

const NUMBERS = Array.from({ length: 40 }, (_, index) => index);

export const Batch = retried(() => withState(() => Date.now(), () =>
  sequence(() => [forEach(NUMBERS, number => call(Bank, number)), ship()])));

export const EachRetried = act(() => forEach([1, 2], number =>
  attempt(() => call(Bank, readState(number, it => ({ it, day: new Date().getUTCDate() })), { timeout }), { retry })));

export const Messages = retried(() => waitFor(() => true, message =>
  sequence(() => [call(Bank, readState(message, it => ({ ...it, at: Date.now() }))), ship()])));
