// The services that workers call, with the types of their handlers.

declare const Shop: Troupe.AddressOf<typeof import("../server/shop.ts").Shop>;
