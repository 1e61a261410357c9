// The exports of `fast-path.ts` for a cluster in which a node may lack those built-in functions.

function decline(): undefined {
  return undefined;
}

export { decline as plainHeaderRecord, decline as plainHeaderTable, decline as plainUrl };
