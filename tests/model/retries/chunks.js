import { emit, service, workflow } from "troupe";

export const Relay = workflow(async () => {
  const attempts = [];
  const model = service("Model", { timeout: "10s", progress: report => attempts.push(report.attempt) });
  await model.write();
  return attempts;
});

export const Appending = workflow(async () => {
  let text = "";
  await service("Model", { timeout: "10s", progress: ({ chunks }) => (text += chunks.join("")) }).write();
  return text;
});

export const Discarding = workflow(async () => {
  let text = "";
  const progress = report => (text = (report.offset === 0 ? "" : text) + report.chunks.join(""));
  await service("Model", { timeout: "10s", progress }).write();
  return text;
});

export const Forwarding = workflow(async () => {
  const reports = [];
  const progress = report => {
    emit(report);
    reports.push(report);
  };
  await service("Model", { timeout: "10s", progress }).write();
  return reports;
});
