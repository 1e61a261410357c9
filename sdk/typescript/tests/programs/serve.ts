// A service process for the tests of clusters and threads.

import { context, serve, service } from "@troupe/sdk";

await serve(service("S", () => context().key));
