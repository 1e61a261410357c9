export { METHODS, STATUS_CODES } from "./node_modules/unenv/dist/runtime/node/internal/http/constants.mjs";
