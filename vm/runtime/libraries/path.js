export * as posix from "path-unified/posix";
export * as win32 from "path-unified/win32";
