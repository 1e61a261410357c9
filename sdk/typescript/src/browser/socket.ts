// Opens WebSockets, with the constructor and the location of whichever environment runs the client.

import { LiveError } from "./errors.js";

/** The members of a `WebSocket` that the client uses. */
export interface Socket {
  onopen: ((event: any) => void) | null;
  onmessage: ((event: any) => void) | null;
  onerror: ((event: any) => void) | null;
  onclose: ((event: any) => void) | null;
  send(text: string): void;
  close(code?: number): void;
}

export type SocketConstructor = new (url: string) => Socket;

type PageListener = (event: { preventDefault(): void }) => void;

/** The globals of a page, which a server may not have. */
export const page = globalThis as {
  WebSocket?: SocketConstructor;
  location?: { href: string };
  addEventListener?(type: "online" | "beforeunload", listener: PageListener): void;
  removeEventListener?(type: "online" | "beforeunload", listener: PageListener): void;
};

/** Throws `E-setting` for a problem that another try would not solve. */
export function openSocket(base: string, Constructor: SocketConstructor | undefined = page.WebSocket): Socket {
  if (!Constructor) throw new LiveError("E-setting", "there is no global WebSocket; pass the option `WebSocket`");
  return new Constructor(socketUrl(base));
}

function socketUrl(base: string): string {
  try {
    const url = new URL(base, page.location?.href);
    const scheme = /^(?:http|ws)(s?):$/.exec(url.protocol);
    if (scheme) return `ws${scheme[1]}://${url.host}${url.pathname.replace(/\/$/, "")}/v1/live${url.search}`;
  } catch {
    // Reported below, like a URL with another scheme.
  }
  throw new LiveError("E-setting", `invalid URL ${JSON.stringify(base)}; expected one like https://troupe.example.com`);
}
