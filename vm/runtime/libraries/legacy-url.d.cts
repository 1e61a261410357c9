export const url: Record<string, unknown>;
