export const inspect: ((value: unknown, options?: object) => string) & { colors: Record<string, [number, number]> };
export function format(...values: unknown[]): string;
export function formatWithOptions(options: object, ...values: unknown[]): string;
export function stripVTControlCharacters(text: string): string;
