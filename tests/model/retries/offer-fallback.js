// offer.js with a fallback.

import { step, workflow } from "troupe";

const ask = async () => (await fetch("https://bank.example/offers", { method: "POST" })).status;

export const Offer = workflow(async () => await step("ask", ask, { timeout: "1s", retry: { attempts: 2 }, otherwise: () => "none" }));
