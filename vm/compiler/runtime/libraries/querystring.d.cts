export const querystring: object;
