// `node:punycode`.

import { punycode } from "../libraries/punycode.cjs";

export default punycode;
