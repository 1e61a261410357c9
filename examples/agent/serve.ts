// Connects the services to TROUPE_URL, and serves them until SIGTERM or SIGINT.

import { serve } from "@troupe/sdk";
import { Model, settings } from "./model.ts";
import { Tools } from "./tools.ts";

// Fails now, not at the first request, if a setting is missing.
settings();
await serve([Model, Tools]);
