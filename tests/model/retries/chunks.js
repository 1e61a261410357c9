import { service, workflow } from "troupe";

export const Relay = workflow(async () => {
  const attempts = [];
  const model = service("Model", { timeout: "10s", progress: report => attempts.push(report.attempt) });
  await model.write();
  return attempts;
});
