// The worker of model_calls.py: relays the tokens of one model call to its output, and returns their number.
import OpenAI from "openai";
import { emit, step, workflow } from "troupe";

const client = new OpenAI({ maxRetries: 0 });

export const Relay = workflow(async ({ prompt }) => step("model", async () => {
  const messages = [{ role: "user", content: prompt }];
  let tokens = 0;
  for await (const chunk of await client.chat.completions.create({ model: "mock", messages, stream: true })) {
    emit(chunk.choices[0].delta.content);
    tokens++;
  }
  return tokens;
}));
