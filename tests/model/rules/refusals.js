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
