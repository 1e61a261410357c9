// The APIs that Node.js 20 lacks, and the behaviour that is Troupe's own.

export const expected = {
  groups: { id: "7" },
  xml: ["a & b\u2028", "1", '<item id="1">a &amp; b\u2028</item>'],
  errors: ["parsererror", "parsererror", "E-unsupported"],
  userAgent: "Troupe",
  elapsed: 1,
  event: ["boom", 3],
  quota: ["QuotaExceededError", 22, 5],
  secret: "Bearer TAG_troupe_secret_33_6_vendor",
  boundaries: 2,
  loaded: [true, 0],
};

// There is no clock at deploy time.
const [aborted, file] = [AbortSignal.abort(), new File([], "empty")];

function formType(value) {
  const form = new FormData();
  form.append("file", new Blob([value]));
  return new Response(form).headers.get("content-type");
}

function rootOf(text, type) {
  try {
    return new DOMParser().parseFromString(text, type).documentElement.nodeName;
  } catch (error) {
    return error.code;
  }
}

export async function work(pause) {
  const pattern = new URLPattern({ pathname: "/orders/:id" });
  const document = new DOMParser().parseFromString('<list><item id="1">a &amp; b\u2028</item></list>', "text/xml");
  const [start, firstType] = [performance.now(), formType("a")];
  await pause();
  const item = document.getElementsByTagName("item")[0];
  const event = new ErrorEvent("error", { message: "boom", lineno: 3 });
  const quota = new QuotaExceededError("full", { quota: 5 });
  return {
    groups: pattern.exec("https://example.com/orders/7").pathname.groups,
    xml: [item.textContent, item.getAttribute("id"), new XMLSerializer().serializeToString(item)],
    errors: [rootOf("<a><b></a>", "text/xml"), rootOf("<a b=1/>", "application/xml"), rootOf("<p>", "text/html")],
    userAgent: navigator.userAgent,
    elapsed: performance.now() - start,
    event: [event.message, event.lineno],
    quota: [quota.name, quota.code, quota.quota],
    secret: [...new Headers({ authorization: { secret: "vendor", prefix: "Bearer " } }).values()][0].replace(/[0-9a-f]{32}/, "TAG"),
    boundaries: new Set([firstType, formType("a"), formType("b")]).size,
    loaded: [aborted.aborted, file.lastModified],
  };
}
