import { MessagesAnnotation, START, StateGraph } from "@langchain/langgraph";
import { ChatOpenAI } from "@langchain/openai";

const tools = [{ type: "function", function: { name: "save", parameters: { type: "object" } } }];
const image = data => ({ type: "image_url", image_url: { url: `data:image/jpeg;base64,${data}` } });

export async function ask(baseURL, history, onToken) {
  const messages = history.map(({ role, text, photos }) => ({ role, content: photos.length ? [{ type: "text", text }, ...photos.map(image)] : text }));
  const model = new ChatOpenAI({ model: "small", apiKey: "mock", configuration: { baseURL } }).bindTools(tools);
  // Without this, the library downloads a vocabulary to estimate the usage that the mock does not report.
  (model.bound ?? model).completions.getNumTokens = async () => 1;
  const graph = new StateGraph(MessagesAnnotation)
    .addNode("model", async state => ({ messages: [await model.invoke(state.messages)] }))
    .addEdge(START, "model")
    .compile();
  let last;
  for await (const [mode, value] of await graph.stream({ messages }, { streamMode: ["messages", "values"] })) {
    if (mode === "values") last = value.messages.at(-1);
    else if (value[0].content) onToken(value[0].content);
  }
  return last.tool_calls?.[0]?.args ?? last.content;
}
