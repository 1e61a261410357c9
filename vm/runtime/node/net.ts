// `node:net`. Only the tests for addresses work.

import { unsupportedModule } from "./internal/unsupported.ts";

const IPV4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/;
const IPV6 = /^([\da-f:.]+)(%[\da-z.:-]+)?$/i;

function isIPv4(input: unknown): boolean {
  return IPV4.test(`${input}`);
}

function isIPv6(input: unknown): boolean {
  const address = IPV6.exec(`${input}`)?.[1];
  return address !== undefined && runtime.parseUrl(`http://[${address}]`) !== undefined;
}

function isIP(input: unknown): number {
  return isIPv4(input) ? 4 : isIPv6(input) ? 6 : 0;
}

export default unsupportedModule("net", { isIP, isIPv4, isIPv6 });
