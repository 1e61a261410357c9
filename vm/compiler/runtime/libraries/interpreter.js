export { default as Interpreter } from "sval";
