// Keeps one authenticated socket open: gets tokens, renews them, and reconnects.
//
// Each method finishes its own changes before it notifies the observer, whose listeners can call `renew` or `stop`.

import { LiveError, SIGNED_OUT, messageOf } from "./errors.js";
import type { AnswerFrame, NodeFrame, ReadyFrame } from "./frames.js";
import { Identity } from "./identity.js";
import { openSocket, page, type Socket, type SocketConstructor } from "./socket.js";
import { Timer, stopwatch } from "./time.js";
import { fetchToken, type TokenSource } from "./token.js";

const HANDSHAKE_MS = 10_000;
/** A node sends a ping every ten seconds. */
const SILENCE_MS = 25_000;
/** A connection that lasted this long was healthy, so its loss does not lengthen the backoff. */
const STABLE_MS = 5000;
const FIRST_BACKOFF_MS = 250;
const LONGEST_BACKOFF_MS = 10_000;
/** The share of a token's time after which it is renewed. The rest is for retries, and for throttled timers. */
const RENEWAL_SHARE = 0.75;
/** Bounds the rate of renewals if the application keeps returning a token that is about to expire. */
const SHORTEST_RENEWAL_MS = 250;

const TOKEN_REFUSED = 4401;
const CLOSE_ERRORS: Record<number, string> = {
  4400: "E-bad-frame",
  [TOKEN_REFUSED]: "E-unknown-client",
  4403: "E-foreign-page",
  4429: "E-busy",
};
/** The codes of failures that another try would only repeat. */
const FINAL = new Set([SIGNED_OUT, "E-setting", "E-bad-frame", "E-foreign-page"]);

export interface ConnectionSettings {
  urls: readonly string[];
  token: TokenSource;
  WebSocket: SocketConstructor | undefined;
}

export interface ConnectionObserver {
  /** The node has accepted the newest token, on a new socket or as a renewal. */
  ready(): void;
  /** Precedes `ready` if a token that the client got by itself belongs to another user than the last one. */
  userChanged(): void;
  received(frame: AnswerFrame): void;
  /** A socket has ended. Nothing that was sent on it will be answered. */
  disconnected(): void;
  /** Something has failed, and will be tried again. The socket can still be ready if that was a renewal. */
  failed(error: LiveError): void;
  /** Nothing is tried until the next `renew`. */
  stopped(error: LiveError): void;
}

export class Connection {
  readonly #settings: ConnectionSettings;
  readonly #observer: ConnectionObserver;
  readonly #retry = new Timer();
  readonly #handshake = new Timer();
  readonly #silence = new Timer();
  readonly #renewal = new Timer();
  #socket: Socket | undefined;
  /** Set while the socket is ready. */
  #session: { ready: ReadyFrame; ageMs: () => number } | undefined;
  /** Kept across reconnects, so that the restart of a node does not send all its users to the backend. */
  #token: string | undefined;
  #identity = new Identity();
  #unansweredAuths = 0;
  /** Counts the requests for a token. Only the result of the latest one is used. */
  #attempt = 0;
  #failures = 0;
  #urlIndex = 0;
  #lastId = 0;

  constructor(settings: ConnectionSettings, observer: ConnectionObserver) {
    this.#settings = settings;
    this.#observer = observer;
  }

  get isReady(): boolean {
    return this.#session !== undefined;
  }

  /** The identity to which new calls and data belong. A ready socket always acts as its user. */
  get identity(): Identity {
    return this.#identity;
  }

  /** The node's name for this connection. */
  get name(): string | undefined {
    return this.#session?.ready.connection;
  }

  nextId(): number {
    return ++this.#lastId;
  }

  /** Sends a frame if the socket is ready. Returns an error instead if the frame is too large. */
  send(frame: object): LiveError | undefined {
    if (!this.#session) return undefined;
    const text = JSON.stringify(frame);
    const limit = this.#session.ready.message_bytes;
    // A UTF-16 code unit needs at most three bytes.
    const bytes = text.length * 3 <= limit ? 0 : new TextEncoder().encode(text).length;
    if (bytes > limit) return new LiveError("E-too-large", `the message has ${bytes} bytes, and the limit is ${limit}`);
    this.#socket?.send(text);
    return undefined;
  }

  /** Gets a new token, and presents it on the ready socket or on a new one. Also starts a stopped connection. */
  renew(): void {
    page.addEventListener?.("online", this.#reconnectNow);
    this.#forgetToken();
    if (!this.#session) this.#disconnect();
    void this.#authenticate();
  }

  /** Gives up the token and the socket of the current user, and begins the identity of whoever is next. */
  endIdentity(): void {
    this.#identity = new Identity();
    this.#attempt++;
    this.#failures = 0;
    this.#retry.clear();
    this.#forgetToken();
    this.#disconnect();
  }

  stop(error: LiveError): void {
    page.removeEventListener?.("online", this.#reconnectNow);
    this.#attempt++;
    this.#failures = 0;
    if (error.code === SIGNED_OUT && this.#identity.isKnown) this.#identity = new Identity();
    this.#retry.clear();
    this.#forgetToken();
    this.#disconnect();
    this.#observer.stopped(error);
  }

  /** A socket from before a change of the network is usually dead, which would otherwise take long to notice. */
  readonly #reconnectNow = (): void => {
    const wasReady = this.isReady;
    this.#failures = 0;
    this.#disconnect();
    void this.#authenticate();
    if (wasReady) this.#observer.failed(new LiveError("E-unavailable", "the network has changed"));
  };

  async #authenticate(): Promise<void> {
    const attempt = ++this.#attempt;
    this.#retry.clear();
    try {
      // The application's function must not run inside the call that starts the client.
      const token = await (this.#token ?? Promise.resolve(this.#settings.token).then(fetchToken));
      if (attempt !== this.#attempt) return;
      this.#token = token;
      this.#identity.presume(token);
      // The socket may have been lost in the meantime.
      this.#retry.clear();
      if (this.#session) this.#sendAuth(token);
      else this.#open(token);
    } catch (cause) {
      if (attempt !== this.#attempt) return;
      this.#fail(cause instanceof LiveError ? cause : new LiveError("E-setting", messageOf(cause), { cause }));
    }
  }

  #open(token: string): void {
    const { urls, WebSocket } = this.#settings;
    const url = urls[this.#urlIndex] as string;
    const socket = openSocket(url, WebSocket);
    this.#socket = socket;
    this.#expectReady();
    socket.onopen = () => this.#sendAuth(token);
    socket.onmessage = ({ data }) => this.#receive(data);
    socket.onerror = ({ message }) => this.#lose(`the connection to ${url} failed${message ? `: ${message}` : ""}`);
    socket.onclose = ({ code, reason }) => {
      if (code === TOKEN_REFUSED) this.#forgetToken();
      this.#lose(`${url} closed the connection: ${reason || `code ${code}`}`, CLOSE_ERRORS[code]);
    };
  }

  #sendAuth(token: string): void {
    this.#unansweredAuths++;
    this.#expectReady();
    this.#socket?.send(JSON.stringify({ type: "auth", token }));
  }

  #expectReady(): void {
    this.#handshake.set(HANDSHAKE_MS, () => this.#lose(`the node did not answer within ${HANDSHAKE_MS} ms`));
  }

  #receive(data: unknown): void {
    const frame = parseFrame(data);
    if (!frame) return this.#lose("the server did not respond like a Troupe node; check the URL", "E-bad-response");
    this.#silence.set(SILENCE_MS, () => this.#lose(`the node was silent for ${SILENCE_MS} ms`));
    if (frame.type === "ping") this.#socket?.send('{"type":"pong"}');
    else if (frame.type === "ready") this.#accept(frame);
    else this.#observer.received(frame);
  }

  #accept(ready: ReadyFrame): void {
    const previous = this.#identity;
    this.#identity = previous.confirmedBy(ready);
    if (this.#identity !== previous) {
      const socket = this.#socket;
      // What the socket has subscribed to belongs to the previous user.
      if (this.#session) this.#lose("another user has signed in");
      this.#observer.userChanged();
      if (this.#socket !== socket) return;
    }
    if (this.#session) this.#failures = 0;
    this.#session = { ready, ageMs: this.#session?.ageMs ?? stopwatch() };
    if (--this.#unansweredAuths > 0) return;
    this.#handshake.clear();
    // This answers an earlier token if a newer one is on its way.
    if (this.#token === undefined) return;
    const renewalMs = Math.max(ready.expires_in_ms * RENEWAL_SHARE, SHORTEST_RENEWAL_MS);
    if (!this.#renewal.isSet) this.#renewal.set(renewalMs, () => this.renew());
    this.#observer.ready();
  }

  #lose(message: string, code = "E-unavailable"): void {
    if (this.#session && this.#session.ageMs() >= STABLE_MS) this.#failures = 0;
    this.#urlIndex = (this.#urlIndex + 1) % this.#settings.urls.length;
    this.#disconnect();
    this.#fail(new LiveError(code, message));
  }

  #fail(error: LiveError): void {
    if (FINAL.has(error.code)) return this.stop(error);
    const rounds = Math.floor(this.#failures++ / this.#settings.urls.length);
    // With jitter, the clients of a restarted node do not return together.
    const delayMs = Math.min(FIRST_BACKOFF_MS * 2 ** rounds, LONGEST_BACKOFF_MS) * (0.5 + Math.random() / 2);
    this.#retry.set(delayMs, () => void this.#authenticate());
    this.#observer.failed(error);
  }

  #forgetToken(): void {
    this.#token = undefined;
    this.#renewal.clear();
  }

  #disconnect(): void {
    const socket = this.#socket;
    if (!socket) return;
    this.#socket = this.#session = undefined;
    this.#unansweredAuths = 0;
    this.#handshake.clear();
    this.#silence.clear();
    // The package `ws` throws an error that has no listener.
    socket.onopen = socket.onmessage = socket.onerror = socket.onclose = () => {};
    socket.close(1000);
    this.#observer.disconnected();
  }
}

function parseFrame(data: unknown): NodeFrame | undefined {
  try {
    const frame = JSON.parse(data as string) as NodeFrame;
    return typeof frame.type === "string" ? frame : undefined;
  } catch {
    return undefined;
  }
}
