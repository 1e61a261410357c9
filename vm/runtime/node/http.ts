// `node:http`, for clients.

import { METHODS, STATUS_CODES } from "../libraries/http-constants.cjs";
import { httpModule } from "./internal/http_module.ts";
import { ClientRequest, validateHeaderName, validateHeaderValue } from "./internal/http_request.ts";
import { IncomingMessage } from "./internal/http_response.ts";

export default Object.assign(httpModule("http", 80), {
  METHODS,
  STATUS_CODES,
  ClientRequest,
  IncomingMessage,
  validateHeaderName,
  validateHeaderValue,
  maxHeaderSize: 16_384,
});
