-- A script for wrk that starts one workflow per request and checks its result. Arguments: PATH BODY STEPS.
-- `@` in the path and the body is replaced by the number of the request. Use one thread, so that numbers are unique.

local path, body, total
local headers = { ["Content-Type"] = "application/json" }
local number = 0
local threads = {}
-- These are global, because `done` reads them from the thread.
correct, wrong, example = 0, 0, ""

function setup(thread)
  table.insert(threads, thread)
end

function init(args)
  local steps = tonumber(args[3])
  path, body, total = args[1], args[2], steps * (steps + 1) / 2
end

function request()
  number = number + 1
  return wrk.format("POST", path:gsub("@", number), headers, (body:gsub("@", number)))
end

function response(status, _, text)
  local start, sum = tonumber(text:match('"start":(%d+)') or ""), tonumber(text:match('"sum":(%d+)') or "")
  if status == 200 and start and sum == start + total then
    correct = correct + 1
  else
    wrong, example = wrong + 1, status .. " " .. text
  end
end

function done(summary, latency)
  local thread, errors = threads[1], summary.errors
  local failed = thread:get("wrong") + errors.connect + errors.read + errors.write + errors.timeout
  print(thread:get("example"))
  print(thread:get("correct"), failed, latency:percentile(50), latency:percentile(99))
end
