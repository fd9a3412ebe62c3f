// Puts the panels that the server draws in their places, and sends what is pressed.
const live = document.getElementById("live");
const stream = new EventSource("/ops/stream");
stream.onopen = () => { live.textContent = "live"; live.className = "good"; };
stream.onerror = () => { live.textContent = "reconnecting"; live.className = "bad"; };

// Replacing a button while it is held would lose its click, so updates wait until shortly after the release.
const pending = new Map();
let heldUntil = 0;
document.addEventListener("pointerdown", () => { heldUntil = Infinity; });
for (const type of ["pointerup", "pointercancel", "contextmenu", "blur"]) {
  window.addEventListener(type, () => { heldUntil = Date.now() + 300; });
}
stream.onmessage = (m) => {
  for (const [name, html] of Object.entries(JSON.parse(m.data))) pending.set(name, html);
  if (Date.now() < heldUntil) return;
  for (const [name, html] of pending) {
    const place = document.getElementById(name);
    if (place) place.innerHTML = html;
  }
  pending.clear();
};
document.addEventListener("click", (e) => {
  const b = e.target.closest("button[data-action]");
  if (!b) return;
  b.classList.add("pressed");
  fetch("/ops/do", { method: "POST", body: new URLSearchParams(b.dataset) })
    .then((r) => r.ok || r.text().then(alert))
    .finally(() => setTimeout(() => b.classList.remove("pressed"), 1000)); // in case its panel stays the same
});

// The server escapes the log lines in a result. An error message is plain text.
const form = document.getElementById("search");
const logs = document.getElementById("logs");
form.addEventListener("submit", async (e) => {
  e.preventDefault();
  try {
    const r = await fetch(form.action + "?" + new URLSearchParams(new FormData(form)));
    logs[r.ok ? "innerHTML" : "textContent"] = await r.text();
    logs.scrollTop = logs.scrollHeight;
  } catch (err) {
    logs.textContent = "Cannot search the logs: " + err.message;
  }
});
logs.addEventListener("click", (e) => {
  const id = e.target.dataset.request;
  if (!id) return;
  form.reset();
  form.elements.request.value = id;
  form.requestSubmit();
});
