// `DOMParser` and `XMLSerializer`, for XML.
// @globals DOMParser XMLSerializer

import { DOMImplementation, DOMParser as Parser, XMLSerializer } from "../libraries/xml.cjs";
import type { Document } from "../libraries/xml.cjs";
import { defineInterfaces, toChoice } from "./idl.ts";

const XML_TYPES = ["text/xml", "application/xml", "application/xhtml+xml", "image/svg+xml"];
const ERROR_NAMESPACE = "http://www.mozilla.org/newlayout/xml/parsererror.xml";

/** The standard reports malformed XML as a document, not as an exception. */
function errorDocument(message: string): Document {
  const document = new DOMImplementation().createDocument(ERROR_NAMESPACE, "parsererror");
  document.documentElement.appendChild(document.createTextNode(message));
  return document;
}

class DOMParser {
  parseFromString(source: unknown, type: unknown): Document {
    if (type === "text/html") {
      const message = "`DOMParser` reads only XML; for HTML, use a package such as parse5 or cheerio";
      throw Object.assign(new TypeError(message), { code: "E-unsupported" });
    }
    const [text, mediaType] = [`${source}`, toChoice(type, XML_TYPES, "type")];
    let problem: string | undefined;
    const parser = new Parser({
      // The default also treats U+0085, U+2028 and U+2029 as line breaks, which would alter the data.
      normalizeLineEndings: input => input.replace(/\r\n?/g, "\n"),
      locator: false,
      onError(_, message) {
        // Every warning but this one is about a document that is not well-formed.
        if (!message.startsWith("Unicode replacement character")) problem ??= message;
      },
    });
    try {
      const document = parser.parseFromString(text.replace(/^\ufeff/, ""), mediaType);
      if (problem === undefined) return document;
    } catch (error) {
      if (problem === undefined) throw error;
    }
    return errorDocument(problem);
  }
}

defineInterfaces({ DOMParser });
runtime.defineGlobals({ XMLSerializer });
