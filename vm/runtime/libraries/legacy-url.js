export { default as url } from "unenv/node/url";
