export { DOMImplementation, DOMParser, XMLSerializer } from "@xmldom/xmldom";
