"use edition 2";

import { addToCart, workflows } from "./app.js";
import { chat } from "./chat.js";

const step = (_name, f) => f();
export const Checkout = act(async (self, { config }) => workflows.Checkout(config, step));
export const Import = act(async (self, { config }) => workflows.Import(config, step));
export const Agent = act(async (self, { config }) => workflows.Agent(config, step));
export const Mail = act(async (self, { config }) => workflows.Mail(config, step));
export const Chat = act(async (self, { config, outbox }) => chat(config, step, text => send(outbox, text)));
export const Cart = act(class {
  lines = [];
  add(item) { return addToCart(this.lines, item); }
});
