// `node:perf_hooks`.

import { host } from "./internal/host.ts";
import { unsupportedModule } from "./internal/unsupported.ts";

export default unsupportedModule("perf_hooks", {
  get performance(): unknown {
    return host.performance ?? runtime.performance;
  },
});
