import { step, workflow } from "troupe";
import { post } from "../client.js";

export const Extract = workflow(async () => {
  return await step("extract", async () => JSON.parse((await post("answers")).text), { rerun: true, retry: { attempts: 3 } });
});
