// Reads the claims of a JSON Web Token for display and scheduling. Only the node verifies them.

/** Returns the claims, or nothing if the token is opaque or encrypted. */
export function readClaims(token: string): Record<string, unknown> | undefined {
  const [, payload, ...signature] = token.split(".");
  if (!payload || signature.length !== 1) return undefined;
  try {
    const binary = atob(payload.replaceAll("-", "+").replaceAll("_", "/"));
    const claims: unknown = JSON.parse(new TextDecoder().decode(Uint8Array.from(binary, (byte) => byte.charCodeAt(0))));
    return typeof claims === "object" && claims !== null ? { ...claims } : undefined;
  } catch {
    return undefined;
  }
}
