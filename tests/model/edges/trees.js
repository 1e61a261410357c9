const retry = { attempts: 4, unless: error => error.status === 402 };

export const Charge = act((self, { complete }) => call(Bank, { type: "charge" }, reply => complete(reply), { timeout: 1000, retry }));

export const Reserve = act(() => sequence(() => [send(Hotel, "reserve"), delay("1h")]));

export const Trip = act((self, { fail }) => saga(() => parallel(() => [
  compensate(spawn(Reserve, null, { result: () => noop() }), send(Hotel, "release")),
  sequence(() => [delay("1s"), fail("sold out")]),
])));
