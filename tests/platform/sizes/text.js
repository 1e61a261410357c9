// Idioms for text, at sizes where quadratic work would exceed the limits. Each fits the default limits of a turn.

const COUNT = 50_000;
const MEGABYTE = "alpha,beta 123\n".repeat(66_000);

const digest = text => [text.length, text.slice(0, 20), text.slice(text.length >> 1).slice(0, 20), text.slice(-20)];

function build(append) {
  let text = "";
  for (let n = 0; n < COUNT; n++) text = append(text, n);
  return text;
}

const IDIOMS = [
  () => build((text, n) => (text += `line ${n}\n`)),
  () => build((text, n) => text + n + ","),
  () => build((text, n) => `${text}${n},`),
  () => build((text, n) => n + "," + text),
  () => build((text, n) => `<i${n % 9}>${text}</i>`),
  () => build((text, n) => text.concat("ab", n)),
  () => {
    let rest = MEGABYTE, lines = 0;
    for (; rest; lines++) rest = rest.slice(/^.*\n/.exec(rest)[0].length);
    return `${lines}`;
  },
  () => {
    const page = { text: "" };
    for (let n = 0; n < COUNT; n++) page.text += n < COUNT / 2 ? n : "é漢😀";
    return page.text;
  },
  () => MEGABYTE.split("\n").join(";").replaceAll("beta", "b"),
  () => MEGABYTE.replace(/\d+/g, digits => digits + 1),
  () => {
    let ends = "";
    for (let pattern = /(\w+),(\w+)/g; pattern.exec(MEGABYTE); ) ends += pattern.lastIndex;
    return ends;
  },
];

export async function work(pause) {
  const results = [];
  for (const idiom of IDIOMS) {
    results.push(digest(idiom()));
    await pause();
  }
  // Strings that share a prefix must not see each other's additions, also after they have been stored.
  const prefix = "x".repeat(300) + "y", first = prefix + "first", second = prefix + "漢", keys = new Set([first]);
  let grown = first + "!";
  await pause();
  grown += "?";
  return [results, [prefix, first, second, first + ".", grown].map(digest), keys.has(`${prefix}first`)];
}
