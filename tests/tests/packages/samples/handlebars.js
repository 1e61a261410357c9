import Handlebars from "handlebars";

const receipt = Handlebars.compile("{{> heading}}{{#each lines}}<li>{{@index}}: {{name}} {{money cents}}</li>{{else}}Empty{{/each}}");
const plain = Handlebars.compile("{{customer}}", { noEscape: true });
const strict = Handlebars.compile("{{missing}}", { strict: true });
const unclosed = Handlebars.compile("{{#if paid}}");
// A helper can be registered after the templates that use it.
Handlebars.registerHelper("money", cents => (cents / 100).toFixed(2));

function failure(template) {
  try {
    return template({});
  } catch (error) {
    return error.message;
  }
}

export function use(round) {
  const order = { customer: "Q&A", lines: [{ name: "<pen>", cents: 250 }, { name: "ink", cents: 1999 }].slice(0, round) };
  Handlebars.registerPartial("heading", `<h${round + 1}>{{customer}}</h${round + 1}>`);
  if (round === 2) Handlebars.registerHelper("money", cents => `${cents} ct`);
  return [receipt(order), plain(order), failure(strict), failure(unclosed), Handlebars.compile(`{{customer}} ${round}`)(order)];
}
