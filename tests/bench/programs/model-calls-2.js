// The worker of model_calls.py: relays the tokens of one model call to its output, and returns their number.
import OpenAI from "openai";

const client = new OpenAI({ maxRetries: 0 });

export const Relay = act(async (self, { config, outbox }) => {
  const messages = [{ role: "user", content: config.prompt }];
  let tokens = 0;
  for await (const chunk of await client.chat.completions.create({ model: "mock", messages, stream: true })) {
    send(outbox, chunk.choices[0].delta.content);
    tokens++;
  }
  return tokens;
});
