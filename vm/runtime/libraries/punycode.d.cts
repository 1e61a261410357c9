export const punycode: { toUnicode(domain: string): string };
