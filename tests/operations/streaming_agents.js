// The worker of streaming_agents.py: a conversation of several streamed responses.
// @ts-expect-error: streaming_agents.py installs the package beside a copy of this file.
import OpenAI from "openai";
import { state, step, workflow } from "troupe";

const client = new OpenAI();
const retry = { attempts: 20, backoff: 200, most: 2000 };

async function complete(messages, progress) {
  let text = "";
  for await (const chunk of await client.chat.completions.create({ model: "mock", messages, stream: true })) {
    text += chunk.choices[0].delta.content;
    progress.draft = text;
  }
  return text;
}

export const Agent = workflow(async ({ agent, steps }) => {
  const progress = state({ draft: "" });
  const messages = [];
  for (let round = 0; round < steps; round++) {
    messages.push({ role: "user", content: `${agent} ${round}` });
    const content = await step("model", () => complete(messages, progress), { retry, repeat: true });
    messages.push({ role: "assistant", content });
  }
  const texts = messages.filter(message => message.role === "assistant").map(message => message.content);
  // streaming_agents.py edits this line.
  return { version: 1, texts };
});
