// One cursor across all charts, with a tooltip of their data at that time. It only reads the tables in the page.
const SKIPPED = ["from", "to", "#", "injecting", "active", "healing", "healed"];
const tooltip = newElement("div", undefined, "reading");
tooltip.setAttribute("role", "status");
const hideTooltip = () => document.body.classList.remove("pointing");
const showTooltip = (lines, x, y) => {
  tooltip.replaceChildren(...lines.map((text, n) => newElement(n ? "div" : "strong", text)));
  document.body.classList.add("pointing");
  const room = document.documentElement.clientWidth;
  tooltip.style.left = Math.max(4, x + 16 + tooltip.offsetWidth > room ? x - 16 - tooltip.offsetWidth : x + 16) + "px";
  tooltip.style.top = Math.max(4, Math.min(y + 12, window.innerHeight - tooltip.offsetHeight - 8)) + "px";
};

const readers = plots.map((svg) => {
  const line = newSvgElement("line", { class: "cursor", y1: 0, y2: svg.viewBox.baseVal.height - 22 });
  svg.append(line);
  svg.tabIndex = 0;
  const table = document.getElementById(svg.dataset.table);
  const names = table ? [...table.tHead.rows[0].cells] : [];
  const rows = table ? [...table.tBodies[0].rows].filter((row) => row.dataset.a !== undefined) : [];
  const spans = rows.map((row) => [Number(row.dataset.a), Number(row.dataset.b), row]);
  return { line, names, spans };
});
const rowText = (names, row) => names.map((name, n) => {
  const cell = row.cells[n].textContent;
  if (SKIPPED.includes(name.textContent)) return "";
  return name.className === "text" ? cell : name.textContent + " " + cell;
}).filter((part) => part).join("  ");

let now = 0;
const moveCursor = (time, x, y) => {
  now = Math.min(Math.max(time, visible.from), visible.to);
  const place = xOf(now);
  const lines = [timestamp(now)];
  for (const { line, names, spans } of readers) {
    line.setAttribute("x1", place);
    line.setAttribute("x2", place);
    const there = spans.filter(([a, b]) => a <= now && now < b);
    lines.push(...there.map(([, , row]) => rowText(names, row)).sort());
  }
  showTooltip(lines, x, y);
};
const addCursor = (svg) => {
  const place = xInPlot(svg);
  svg.addEventListener("pointermove", (event) => {
    const x = place(event);
    if (x < LEFT || x > RIGHT) return hideTooltip();
    moveCursor(timeAt(x), event.clientX, event.clientY);
  });
  svg.addEventListener("pointerleave", hideTooltip);
  svg.addEventListener("blur", hideTooltip);
  svg.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (event.key === "Escape") hideTooltip();
    if (!step || hasModifier(event)) return;
    event.preventDefault();
    const frame = svg.getBoundingClientRect();
    const time = now + (step * (visible.to - visible.from)) / 100;
    const x = xOf(Math.min(Math.max(time, visible.from), visible.to)) / 1000;
    moveCursor(time, frame.left + x * frame.width, frame.top);
  });
};

// Clicking a legend entry toggles its shapes.
const addLegendToggles = (figure) => {
  for (const key of figure.querySelectorAll(".legend .key")) {
    const sign = key.querySelector("rect, line");
    const meant = sign ? [...figure.querySelectorAll("svg.plot ." + CSS.escape(sign.classList[0]))] : [];
    if (!meant.length) continue;
    key.tabIndex = 0;
    key.setAttribute("role", "switch");
    key.setAttribute("aria-checked", "true");
    const turn = () => {
      const on = key.getAttribute("aria-checked") !== "true";
      key.setAttribute("aria-checked", String(on));
      for (const shape of meant) shape.classList.toggle("off", !on);
    };
    key.addEventListener("click", turn);
    key.addEventListener("keydown", (event) => {
      if (event.key !== " " && event.key !== "Enter") return;
      event.preventDefault();
      turn();
    });
  }
};
