// The clients of the programs without packages. Each returns the id of its write.

/** @type {(host: string) => (route: string, item: string, via?: string) => Promise<string>} */
const clientOf = host => async (route, item, via) => {
  const response = await fetch(`https://${host}/${route}`, { method: "POST", body: JSON.stringify({ route, item, via }) });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return (await response.json()).id;
};

export const bank = clientOf("bank.example");
export const forge = clientOf("forge.example");
