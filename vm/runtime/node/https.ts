// `node:https`, for clients.

import { httpModule } from "./internal/http_module.ts";

export default httpModule("https", 443);
