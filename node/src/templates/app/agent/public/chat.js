// Builds the conversation from the agent's output. After a reload, the stream begins again with the oldest retained update.

if (!location.hash) history.replaceState(null, "", `#${crypto.randomUUID()}`);
addEventListener("hashchange", () => location.reload());

const url = `/chats/${location.hash.slice(1)}`;
const [log, status, form] = ["#log", "#status", "form"].map(selector => document.querySelector(selector));
/** The id of the last update, and the number of entries that a `discard` keeps. */
let lastId = "", settled = 0;

/** @param {string} className @param {string} text */
function add(className, text) {
  return log.appendChild(Object.assign(document.createElement("p"), { className, textContent: text }));
}

/** @param {import("../workers/protocol.ts").Input} input @returns {Promise<boolean>} whether it was delivered */
async function post(input) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(input) };
  const ok = await fetch(url, request).then(response => response.ok, () => false);
  if (!ok) status.textContent = "Not sent; please try again";
  return ok;
}

/** @param {{ id: string, question: string }} approval */
function askForApproval({ id, question }) {
  const card = log.appendChild(document.querySelector("#approval").content.firstElementChild.cloneNode(true));
  card.id = id;
  card.querySelector("p").textContent = question;
  const buttons = card.querySelectorAll("button");
  for (const button of buttons) {
    button.onclick = async () => {
      for (const each of buttons) each.disabled = true;
      if (await post({ type: "decide", id, approved: button.value === "approve" })) return;
      for (const each of buttons) each.disabled = false;
    };
  }
}

/** @param {{ id: string, approved: boolean }} decision */
function showDecision({ id, approved }) {
  const card = document.getElementById(id);
  if (!card) return;
  card.classList.add(approved ? "approved" : "rejected");
  card.querySelector("h2").textContent = approved ? "Approved" : "Rejected";
  for (const button of card.querySelectorAll("button")) button.remove();
}

/** @param {import("../workers/protocol.ts").Update} update */
function show(update) {
  const { type } = update;
  if (type === "transcript") {
    log.replaceChildren();
    return update.updates.forEach(show);
  }
  if (type === "user") add("user", update.text);
  if (type === "text") (log.lastChild?.className === "agent" ? log.lastChild : add("agent", "")).append(update.text);
  if (type === "tool") add("tool", `${update.name} → ${JSON.stringify(update.result, null, 1)}`);
  if (type === "approval") askForApproval(update);
  if (type === "decision") showDecision(update);
  if (type === "done" && update.error) add("error", update.error);
  if (type === "user" || type === "step") settled = log.children.length;
  if (type === "discard") while (log.children.length > settled) log.lastChild.remove();
  status.textContent = { approval: "Waiting…", discard: "Retrying…", done: "Ready" }[type] ?? "Working…";
}

// `EventSource` gives up after an error status, so this reconnects by itself.
function follow() {
  const events = new EventSource(lastId ? `${url}?after=${encodeURIComponent(lastId)}` : url);
  events.onopen = () => (status.textContent = "Connected");
  events.onmessage = event => {
    lastId = event.lastEventId;
    show(JSON.parse(event.data));
  };
  events.onerror = () => {
    events.close();
    status.textContent = "Reconnecting…";
    setTimeout(follow, 1000);
  };
}

form.onsubmit = async event => {
  event.preventDefault();
  const text = form.elements.text.value;
  form.elements.text.value = "";
  if (!await post({ type: "say", text })) form.elements.text.value = text;
};

follow();
