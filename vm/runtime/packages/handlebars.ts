// Compiles the templates of Handlebars at deploy time. The package waits for a template's first use, which every run
// would repeat, because a run's changes to module state are its own.

const isDeploying = native("isDeploying");

/** A compiled template takes much more room in a program than its text, so those beyond this total stay as they are. */
const CHARACTERS_MAX = 100_000;

interface Template {
  _setup(options: object): void;
}

interface Compiler {
  compile(input: unknown, ...rest: unknown[]): Template;
}

/** Returns the exports of the package's compiler, with a `compile` that does not wait. */
export function adapt(original: Compiler): Compiler {
  let charactersLeft = CHARACTERS_MAX;
  function compile(input: unknown, ...rest: unknown[]): Template {
    const template = original.compile(input, ...rest);
    if (!isDeploying() || typeof input !== "string" || input.length > charactersLeft) return template;
    charactersLeft -= input.length;
    try {
      template._setup({});
    } catch {
      // The template throws the same error when it is used.
    }
    return template;
  }
  return { ...original, compile };
}
