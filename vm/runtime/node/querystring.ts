// `node:querystring`.

// The library decodes malformed escapes with the global `Buffer`.
import "./internal/buffer_global.ts";
import { querystring } from "../libraries/querystring.cjs";

export default querystring;
