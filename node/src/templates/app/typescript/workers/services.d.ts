// The services that workers call, with the types of their handlers.

declare const Payment: Troupe.AddressOf<typeof import("../services/payment.ts").Payment>;
