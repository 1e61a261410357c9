import Anthropic from "@anthropic-ai/sdk";

const tools = [{ name: "save", input_schema: { type: "object" } }];
const image = data => ({ type: "image", source: { type: "base64", media_type: "image/jpeg", data } });

export async function ask(baseURL, history, onToken) {
  const messages = history.map(({ role, text, photos }) => ({ role, content: [{ type: "text", text }, ...photos.map(image)] }));
  const stream = new Anthropic({ apiKey: "mock", baseURL }).messages.stream({ model: "small", max_tokens: 32_000, messages, tools });
  const [block] = (await stream.on("text", onToken).finalMessage()).content;
  return block.input ?? block.text;
}
