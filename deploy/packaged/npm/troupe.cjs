#!/usr/bin/env node
// Runs the binary from the package for this platform.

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
// The binary replaces this process, and so receives every signal.
if (!process.execve) throw new Error("troupe needs Node.js 26 or newer");
process.execve(path, [path, ...words], process.env);
