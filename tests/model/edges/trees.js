const retry = { attempts: 4, unless: error => error.status === 402 };

export const Charge = act((self, { complete }) => call(Bank, { type: "charge" }, reply => complete(reply), { timeout: 1000, retry }));
