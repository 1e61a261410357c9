export { Parser } from "acorn";
