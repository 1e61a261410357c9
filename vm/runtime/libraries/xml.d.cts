// The parts of @xmldom/xmldom that the runtime uses.

export interface Document {
  documentElement: { appendChild(child: object): void };
  createTextNode(text: string): object;
}

export class DOMImplementation {
  createDocument(namespace: string, root: string): Document;
}

export class DOMParser {
  constructor(options: {
    locator: boolean;
    normalizeLineEndings(source: string): string;
    onError(level: string, message: string): void;
  });
  parseFromString(source: string, type: string): Document;
}

export const XMLSerializer: object;
