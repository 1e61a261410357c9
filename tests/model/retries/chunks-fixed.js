import { service, workflow } from "troupe";

export const Appending = workflow(async () => {
  let text = "";
  await service("Model", { timeout: "10s", progress: ({ offset, chunks }) => (text = (offset === 0 ? "" : text) + chunks.join("")) }).write();
  return text;
});
