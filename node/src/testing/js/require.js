// Runs the CommonJS and JSON files of packages for the test engine. It is evaluated as a script, once for each engine.
(() => {
  const definitions = new Map();
  const modules = new Map();

  /** @param {string} name */
  function load(name) {
    if (modules.has(name)) return modules.get(name).exports;
    if (!definitions.has(name)) throw new Error(`a test cannot require the ES module \`${name}\``);
    const { links, body } = definitions.get(name);
    const module = { exports: {} };
    /** @param {string} specifier */
    const require = specifier => {
      if (Object.hasOwn(links, specifier)) return load(links[specifier]);
      throw Object.assign(new Error(`cannot find the module \`${specifier}\``), { code: "MODULE_NOT_FOUND" });
    };
    modules.set(name, module);
    try {
      body.call(module.exports, module.exports, require, module);
    } catch (error) {
      modules.delete(name);
      throw error;
    }
    return module.exports;
  }

  Object.defineProperty(globalThis, "troupe:require", { value: { definitions, modules, load } });
})();
