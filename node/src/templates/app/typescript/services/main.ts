// Connects the services to TROUPE_URL, and serves them until SIGTERM or SIGINT.

import { serve } from "@troupe/sdk";
import { close } from "./database.ts";
import { Payment } from "./payment.ts";

await serve([Payment]);
await close();
