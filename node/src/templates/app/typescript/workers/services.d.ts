// The services that workers call, with the types of their handlers.

export type Payment = typeof import("../services/payment.ts").Payment;
