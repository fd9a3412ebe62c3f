// Puts the panels that the server draws in their places, and sends what is pressed.
const live = document.getElementById("live");
const stream = new EventSource("/ops/stream");
stream.onopen = () => { live.textContent = "live"; live.className = "good"; };
stream.onerror = () => { live.textContent = "reconnecting"; live.className = "bad"; };
stream.onmessage = (m) => {
  for (const [name, html] of Object.entries(JSON.parse(m.data))) {
    const place = document.getElementById(name);
    if (place) place.innerHTML = html;
  }
};
function press(e) {
  const b = e.target.closest("button[data-action]");
  if (!b || (e.type === "click" && e.detail !== 0)) return;
  b.classList.add("pressed");
  fetch("/ops/do", { method: "POST", body: new URLSearchParams(b.dataset) })
    .then((r) => r.ok || r.text().then(alert))
    .finally(() => setTimeout(() => b.classList.remove("pressed"), 1000)); // in case its panel stays the same
}
// Panels are replaced while a button is held, so a pointer counts when it goes down.
document.addEventListener("pointerdown", press);
document.addEventListener("click", press); // the keyboard's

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
