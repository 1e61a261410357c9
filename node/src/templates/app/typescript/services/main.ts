// Connects the services to TROUPE_URL, and serves them until SIGTERM or SIGINT.

import { serve } from "@troupe/sdk";
import { Payment } from "./payment.ts";

await serve([Payment]);
