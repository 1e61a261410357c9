// The workers of restores.py.

// Charges the order once it is released. The call has a single attempt.
export const Order = act(async (self, { config }) => {
  await receive(message => message.type === "release");
  if (config.delay) await sleep(config.delay);
  const response = await fetch(`${config.ledger}/${config.id}`, { method: "POST", timeout: config.timeout });
  return response.text();
});

// Makes the backup large enough for several parts.
export const Ballast = act(async () => {
  const kept = await receive();
  await receive();
  return kept;
});
