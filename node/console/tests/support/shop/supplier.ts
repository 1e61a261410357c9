// Books each announced delivery when it is due. A bad line in its manifest makes the daemon back off.

function parse(line) {
  const [sku, quantity] = line.split(",");
  if (!(Number(quantity) > 0)) throw new SyntaxError(`expected SKU,QUANTITY in the manifest, found "${line}"`);
  return { sku, message: { type: "restock", args: [Number(quantity)] } };
}

function book(delivery) {
  const entries = readState(delivery, ({ manifest }) => manifest.split("\n").map(parse));
  const restock = (entry) => {
    const sku = readState(entry, (it) => it.sku);
    const message = readState(entry, (it) => it.message);
    return send(worker("Stock", sku), message);
  };
  return sequence([delay(readState(delivery, ({ inMs }) => inMs)), forEach(entries, restock)]);
}

export const Supplier = act(() => whileLoop(() => waitFor(() => true, book)), {
  daemon: true,
  key: (delivery) => delivery.supplier,
  restart: { attempts: 1000, backoff: "30s", most: "10m" },
});
