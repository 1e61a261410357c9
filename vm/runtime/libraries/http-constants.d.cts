export const METHODS: string[];
export const STATUS_CODES: Record<number, string>;
