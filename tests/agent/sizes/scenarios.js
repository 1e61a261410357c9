// The conversations, which Node.js and the workers both run. `ask` is the function of one of the libraries.

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";

const digest = value => createHash("sha256").update(JSON.stringify(value)).digest("hex");
const user = text => ({ role: "user", text, photos: [] });

export const scenarios = {
  answer: {
    size: 32_000,
    run: (ask, { api, size, perWrite }) => ask(`${api}/text/${size}/${perWrite}`, [user("Write a report.")]),
  },
  arguments: {
    size: 50_000,
    run: (ask, { api, size, perWrite }) => ask(`${api}/tool/${size / 5}/${perWrite}`, [user("Save the rows.")]),
  },
  photos: {
    size: 1_000_000,
    async run(ask, { api, size, perWrite }) {
      const photos = [];
      for (let number = 0; number < 5; number++) {
        const response = await fetch(`${api}/photo/${size}/${number}`);
        photos.push(Buffer.from(await response.arrayBuffer()).toString("base64"));
      }
      return ask(`${api}/text/100/${perWrite}`, [{ ...user("Describe these."), photos }]);
    },
  },
  conversation: {
    size: 500,
    async run(ask, { api, size, perWrite }) {
      const messages = [];
      while (messages.length < size) {
        messages.push(user(`This is question ${messages.length}. Please answer it briefly.`));
        messages.push({ role: "assistant", text: await ask(`${api}/text/40/${perWrite}`, messages), photos: [] });
      }
      return messages;
    },
  },
};

/** Returns digests of the result and of the streamed tokens. */
export async function converse(library, config, emit) {
  let streamed = "";
  const onToken = token => {
    streamed += token;
    emit(token);
  };
  const result = await scenarios[config.scenario].run((url, messages) => library(url, messages, onToken), config);
  return { result: digest(result), streamed: digest(streamed), characters: streamed.length };
}
