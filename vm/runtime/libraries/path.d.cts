export const posix: object;
export const win32: object;
