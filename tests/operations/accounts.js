// The accounts of transfers.py, as a command tree.

// Lists every debit and credit, so that a lost, repeated or reordered message is visible.
export const Account = act(() =>
  withState(() => ({ balance: 0, debits: [], credits: [] }), account =>
    whileLoop(() =>
      waitFor(m => m.type === "transfer" || m.type === "credit", message =>
        whenState(
          readState(message, m => m.type === "credit"),
          modifyState(account, computeState([message], m => a =>
            ({ ...a, balance: a.balance + m.amount, credits: [...a.credits, m.id] }))),
          sequence(() => [
            modifyState(account, computeState([message], m => a =>
              ({ ...a, balance: a.balance - m.amount, debits: [...a.debits, m.id] }))),
            send(Account, readState(message, m => ({ type: "credit", account: m.to, id: m.id, amount: m.amount }))),
          ]),
        )))),
  { daemon: true, key: m => m.account });
