// `Symbol.dispose`, which must exist before `readable-stream` loads, or that library invents another key.

import "../../language/dispose.ts";

export const DISPOSE: symbol = Reflect.get(Symbol, "dispose");
