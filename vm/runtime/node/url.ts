// `node:url`.

// The library reads the global `URL` while it loads.
import "../web/url.ts";
import { url } from "../libraries/legacy-url.cjs";
import { punycode } from "../libraries/punycode.cjs";

function domainToASCII(domain: string): string {
  return runtime.parseUrl(`ws://${domain}`)?.hostname ?? "";
}

export default {
  ...url,
  domainToASCII,
  domainToUnicode: (domain: string): string => punycode.toUnicode(domainToASCII(domain)),
};
