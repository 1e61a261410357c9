// Two programs that depend on how closures see variables and on the context of async code. Node.js runs them too.

import { FakeListChatModel } from "@langchain/core/utils/testing";
import { Annotation, Command, END, MemorySaver, START, StateGraph, interrupt } from "@langchain/langgraph";
import rehypeStringify from "rehype-stringify";
import remarkGfm from "remark-gfm";
import remarkParse from "remark-parse";
import remarkRehype from "remark-rehype";
import { unified } from "unified";

/** Renders Markdown with a pipeline that waits for `ask` in one of its plugins. */
export async function publish(/** @type {() => Promise<string>} */ ask) {
  const sign = () => async (/** @type {{ children: object[] }} */ tree) => {
    tree.children.push({ type: "paragraph", children: [{ type: "text", value: `Approved by ${await ask()}` }] });
  };
  const pipeline = unified().use(remarkParse).use(remarkGfm).use(sign).use(remarkRehype).use(rehypeStringify);
  return String(await pipeline.process("# Notes\n\n| a | b |\n| - | - |\n| *1* | ~~2~~ |\n\n- [x] www.example.com\n"));
}

/** Runs a graph that streams a draft, waits for `ask` to approve it, and streams a reply. */
export async function refund(/** @type {() => Promise<string>} */ ask) {
  const model = new FakeListChatModel({ responses: ["Refund 40?", "Done."] });
  const write = async () => ({ text: (await model.invoke("Write")).content });
  const graph = new StateGraph(Annotation.Root({ text: Annotation(), approver: Annotation() }))
    .addSequence([["draft", write], ["approve", ({ text }) => ({ approver: interrupt(text) })], ["reply", write]])
    .addEdge(START, "draft").addEdge("reply", END)
    .compile({ checkpointer: new MemorySaver() });
  const config = { configurable: { thread_id: "1" }, streamMode: "messages" }, tokens = [];
  for await (const [token] of await graph.stream({}, config)) tokens.push(token.content);
  const question = (await graph.getState(config)).tasks[0].interrupts[0].value;
  for await (const [token] of await graph.stream(new Command({ resume: await ask() }), config)) tokens.push(token.content);
  return { question, tokens, ...(await graph.getState(config)).values };
}
