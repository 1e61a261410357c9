export const URLPattern: object;
