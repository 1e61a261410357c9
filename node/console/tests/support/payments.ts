// Implements the example shop's external service `Payments` for all namespaces of a cluster.

import { connect, headers, type Msg, type NatsConnection, nkeyAuthenticator } from "@nats-io/transport-node";

export const CARDS = { valid: "visa-4242", declined: "visa-0002", unavailable: "amex-0005" } as const;

type Request = { type: string; args?: [{ order?: string; card?: string }?] };

function refuse(request: Msg, status: number, reason: string): void {
  const error = headers();
  error.set("Nats-Service-Error-Code", String(status));
  error.set("Nats-Service-Error", reason);
  request.respond("", { headers: error });
}

function answer(request: Msg): void {
  const { type, args } = request.json<Request>();
  const payment = args?.[0];
  if (type === "refund") request.respond("");
  else if (type !== "charge" || !payment) refuse(request, 400, "expected a charge or a refund");
  else if (payment.card === CARDS.declined) refuse(request, 402, "card declined");
  else if (payment.card === CARDS.unavailable) refuse(request, 503, "card network unavailable");
  else request.respond(JSON.stringify({ receipt: `receipt-${payment.order}` }));
}

/** Serves requests until the returned connection is closed. */
export async function servePayments(bus: string, cluster: string, seed: string): Promise<NatsConnection> {
  const authenticator = nkeyAuthenticator(new TextEncoder().encode(seed));
  const connection = await connect({ servers: bus, authenticator });
  connection.subscribe(`troupe.${cluster}.*.service.Payments`, {
    queue: "payments",
    callback: (error, request) => {
      if (error) throw error;
      answer(request);
    },
  });
  await connection.flush();
  return connection;
}
