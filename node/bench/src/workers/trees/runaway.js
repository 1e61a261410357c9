// Two buggy workers that never stop.
export const Loop = act(self => whileLoop(() => waitFor(() => true, m => send(self, m))), { key: m => m.key });

export const Tree = act(() => sequence(() => [spawn(Tree, {}), spawn(Tree, {})]));
