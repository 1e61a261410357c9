// Adds the web's streams to a program that converts to them. `node:stream` does not import them, as they are large.
//
// @triggers .toWeb .fromWeb

import "../../web/streams.ts";
