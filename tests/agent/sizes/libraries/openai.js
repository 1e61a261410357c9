import OpenAI from "openai";

const tools = [{ type: "function", function: { name: "save", parameters: { type: "object" } } }];
const image = data => ({ type: "image_url", image_url: { url: `data:image/jpeg;base64,${data}` } });

export async function ask(baseURL, history, onToken) {
  const messages = history.map(({ role, text, photos }) => ({ role, content: photos.length ? [{ type: "text", text }, ...photos.map(image)] : text }));
  const stream = new OpenAI({ apiKey: "mock", baseURL }).chat.completions.stream({ model: "small", messages, tools });
  const { content, tool_calls: calls } = await stream.on("content", onToken).finalMessage();
  return calls?.length ? JSON.parse(calls[0].function.arguments) : content;
}
