#!/usr/bin/env node
// Runs the binary from the package for this platform.

const { spawn } = require("node:child_process");
const { constants } = require("node:os");

function binary() {
  if (process.platform === "win32") {
    console.error("troupe: there is no binary for Windows; install the Linux packages in WSL 2");
    process.exit(1);
  }
  const name = `@troupe/cli-${process.platform}-${process.arch}`;
  try {
    return require.resolve(`${name}/troupe`);
  } catch {
    console.error(`troupe: the package ${name} is missing; install its archive together with that of @troupe/cli`);
    process.exit(1);
  }
}

const [path, words] = [binary(), process.argv.slice(2)];
// From Node.js 22.15, the binary replaces this process, and so receives even SIGKILL.
process.execve?.(path, [path, ...words], process.env);

const child = spawn(path, words, { stdio: "inherit" });
// SIGKILL cannot be forwarded. This shell sees its input close, and kills the binary.
const script = 'read -r _; kill -KILL "$0"';
const watchdog = spawn("/bin/sh", ["-c", script, String(child.pid)], { stdio: ["pipe", "ignore", "ignore"], detached: true });
// An image without a shell can still run the binary.
watchdog.on("error", () => {});
for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, received => child.kill(received));
// A terminal sends SIGINT to the binary too, and a second one would cut its shutdown short.
process.on("SIGINT", () => process.stdin.isTTY || process.stderr.isTTY || child.kill("SIGINT"));
child.on("error", error => {
  console.error(`troupe: cannot run ${path}: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => {
  if (watchdog.pid) watchdog.kill("SIGKILL");
  process.exit(signal ? 128 + constants.signals[signal] : code);
});
