// A worker's calls of an imported service. This file is only type-checked, and never run.

import { service as define } from "@troupe/sdk";
import { service } from "troupe";
import { Payment, Probe } from "../services.js";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const expect = <_Condition extends true>() => {};

const stub = service<typeof Payment>("Payment");
const charges = [
  Payment.charge({ cents: 1 }),
  service(Payment, { priority: "high" }).charge({ cents: 1 }),
  service(stub, { timeout: "1s" }).charge({ cents: 1 }),
];
expect<Same<typeof charges, Promise<{ receipt: string; at: string }>[]>>();
const refund = Payment.refund("receipt", "reason");
expect<Same<typeof refund, Promise<null>>>();
const deferred = Probe.later();
expect<Same<typeof deferred, Promise<{ approved: boolean }>>>();
const sent = service(Payment, { wait: false }).charge({ cents: 1 });
expect<Same<typeof sent, void>>();
await service(service("Untyped"), { priority: "low" }).anything?.(1);

const Users = define("Users", { name: (id: number) => `user ${id}` });
expect<Same<typeof Users.name, string>>();
const name = service(Users).name(1);
expect<Same<typeof name, Promise<string>>>();

// @ts-expect-error The argument has another type.
await Payment.charge({ cents: "1" });
// @ts-expect-error There is no such handler.
await service(stub, {}).chrage({ cents: 1 });
// @ts-expect-error There is no such priority.
service(Payment, { priority: "urgent" });
