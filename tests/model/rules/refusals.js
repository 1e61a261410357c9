import { saga, service, step, workflow } from "troupe";
import { post } from "../client.js";

const audit = service("Audit");
const book = () => fetch("https://bank.example/hotels", { method: "POST" });
const BOOKINGS = {
  plain: () => step("hotel", () => post("hotels")),
  innerStep: () => step("hotel", async () => {
    if (!(await step("send", book)).ok) throw new Error("no hotel");
  }),
  loggedBody: () => step("hotel", async () => {
    const answer = await post("hotels");
    await audit.log(answer);
    if (answer.error) throw new Error(answer.error);
  }),
  batch: () => step("hotel", async () => {
    const responses = await Promise.all([book(), fetch("https://bank.example/cars", { method: "POST" })]);
    if (responses.some(it => !it.ok)) throw new Error("no hotel");
  }),
  savedBody: () => step("hotel", async () => {
    const answer = await post("hotels");
    await audit.save(answer);
    if (answer.error) throw new Error(answer.error);
  }),
  bodyBeforeFinally: () => step("hotel", async () => {
    try {
      if ((await post("hotels")).error) throw new Error("no hotel");
    } finally {
      await audit.log("done");
    }
  }),
  savedBatch: () => step("hotel", async () => {
    const responses = await Promise.all([book(), fetch("https://bank.example/cars", { method: "POST" })]);
    await audit.save(responses.length);
    if (responses.some(it => !it.ok)) throw new Error("no hotel");
  }),
  refusedLog: () => step("hotel", async () => {
    const response = await book();
    await audit.reject().catch(() => {});
    if (!response.ok) throw new Error("no hotel");
  }),
  innerLogged: () => step("hotel", async () => {
    const response = await step("send", book);
    await audit.log(response.status);
    if (!response.ok) throw new Error("no hotel");
  }),
  innerBody: () => step("hotel", async () => {
    if ((await step("send", () => post("hotels"))).error) throw new Error("no hotel");
  }),
  innerBatch: () => step("hotel", async () => {
    const [response] = await Promise.all([step("send", book), step("car", () => post("cars"))]);
    if (!response.ok) throw new Error("no hotel");
  }),
  refusalOfService: () => step("hotel", async () => {
    await post("hotels");
    await audit.reject().catch(() => {
      throw new Error("no hotel");
    });
  }),
  decidedAroundInnerStep: () => step("hotel", async () => {
    await step("car", () => post("cars"));
    await step("send", () => post("hotels")).catch(() => {
      throw new Error("sold out");
    });
  }),
  async bare() {
    if (!(await book()).ok) throw new Error("no hotel");
  },
  async bareLogged() {
    const response = await book();
    await audit.log(response.status);
    if (!response.ok) throw new Error("no hotel");
  },
};
export const Trip = workflow(form => saga(async () => {
  await step("flight", () => post("flights"), { undo: () => post("refunds") });
  await BOOKINGS[form]();
}));
