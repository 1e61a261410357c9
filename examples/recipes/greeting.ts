// A worker with a read-only query and an update that returns a reply.
//   troupe call Greeting/ann choose '"de"'                           prints { "was": "en" }
//   troupe get Greeting/ann --query hello --args '["Ann"]'           prints "Guten Tag, Ann!"

const HELLO: Record<string, string> = { en: "Hello", de: "Guten Tag", fr: "Bonjour" };

export const Greeting = act(class {
  language = "en";

  choose(language: string): { was: string } | { error: string } {
    if (!Object.hasOwn(HELLO, language)) return { error: "no such language" };
    const was = this.language;
    this.language = language;
    return { was };
  }
}, { query: { hello: (greeting, name: string) => `${HELLO[greeting.language]}, ${name}!` } });
