// The built-in functions that handle plain URLs and headers. They return `undefined` for anything else.

export const plainUrl = native("fetch.plainUrl");
export const plainHeaderTable = native("fetch.plainHeaderTable");
export const plainHeaderRecord = native("fetch.plainHeaderRecord");
