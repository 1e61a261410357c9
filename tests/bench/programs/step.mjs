// The work of one step, which every Node.js service of the benchmark shares. SIGUSR2 prints the number of executions.

let executions = 0;

process.on("SIGUSR2", () => console.log(`executions ${executions}`));

export function step({ sum, add }) {
  executions++;
  return sum + add;
}
