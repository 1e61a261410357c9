// One of many instances to list. Its only message sets its labels, and may complete or fail the run.
export const Parcel = act((self, { complete, fail }) =>
  withState(() => ({}), parcel =>
    whileLoop(() =>
      waitFor(m => m.type === "SCAN", scan => sequence(() => [
        modifyState(parcel, computeState([scan], s => () => ({ depot: s.depot, customer: s.customer }))),
        whenState(readState(scan, s => s.outcome === "delivered"), complete("delivered")),
        whenState(readState(scan, s => s.outcome === "lost"), fail("the parcel is lost")),
      ])),
    ), { as: "parcel" },
  ),
  { key: m => m.parcel, labels: parcel => ({ depot: parcel.depot, customer: parcel.customer }) },
);
