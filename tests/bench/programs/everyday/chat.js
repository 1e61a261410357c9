// The streamed chat. It is not in app.js, because OpenAI's SDK does not load in `node --jitless`.
import OpenAI from "openai";

// Reads an answer of 200 tokens. Troupe stores what is passed to `emit` in the run's output; Restate has none.
export const chat = ({ api }, step, emit) => step("model", async () => {
  const client = new OpenAI({ apiKey: "mock", baseURL: api });
  let answer = "";
  for await (const chunk of await client.chat.completions.create({ model: "small", messages: [{ role: "user", content: "Hello" }], stream: true })) {
    const text = chunk.choices[0].delta.content ?? "";
    answer += text;
    emit(text);
  }
  return { characters: answer.length };
});
