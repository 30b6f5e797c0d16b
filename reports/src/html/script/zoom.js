// The visible time range of all charts, in microseconds.
const LEFT = 84, RIGHT = 984;
const WIDTH = RIGHT - LEFT;
const LENGTH_MIN = 50;
const SNAP_PIXELS = 4;
const plots = [...document.querySelectorAll("svg[data-axis]")];
const runLength = plots.length ? Number(plots[0].dataset.axis) : 0;
const visible = { from: 0, to: runLength };
const zoomListeners = [];
const isWholeRun = () => visible.from === 0 && visible.to === runLength;
const xOf = (time) => LEFT + ((time - visible.from) / (visible.to - visible.from)) * WIDTH;
const timeAt = (place) => visible.from + ((place - LEFT) / WIDTH) * (visible.to - visible.from);

const showRange = (from, to) => {
  const length = Math.min(Math.max(Math.round(to) - Math.round(from), LENGTH_MIN), runLength);
  visible.from = Math.min(Math.max(Math.round(from), 0), runLength - length);
  visible.to = visible.from + length;
  const part = "#t=" + visible.from / 1e6 + "-" + visible.to / 1e6;
  window.history.replaceState(null, "", isWholeRun() ? "#" : part);
  for (const listener of zoomListeners) listener();
};
// A link to a section leaves the range as it is.
const showRangeOfUrl = () => {
  const asked = /^#t=(\d*\.?\d+)-(\d*\.?\d+)$/.exec(window.location.hash);
  if (asked) showRange(asked[1] * 1e6, asked[2] * 1e6);
  else if (!window.location.hash && !isWholeRun()) showRange(0, runLength);
};
const zoomBy = (factor, middle = (visible.from + visible.to) / 2) => {
  const part = (middle - visible.from) / (visible.to - visible.from);
  const length = (visible.to - visible.from) * factor;
  showRange(middle - part * length, middle + (1 - part) * length);
};
const panBy = (part) => {
  const by = (visible.to - visible.from) * part;
  const kept = Math.min(Math.max(visible.from + by, 0), runLength - (visible.to - visible.from));
  showRange(kept, kept + visible.to - visible.from);
};
const actions = {
  in: () => zoomBy(0.5),
  out: () => zoomBy(2),
  earlier: () => panBy(-0.5),
  later: () => panBy(0.5),
  all: () => showRange(0, runLength),
};

// Round tick times, as in `axis.rs`.
const ticks = () => {
  const wanted = (visible.to - visible.from) / 12;
  const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200, 86400].map((s) => s * 1e6);
  const decade = 10 ** Math.floor(Math.log10(wanted));
  const fine = [1, 2, 5, 10].map((n) => n * decade).find((n) => n >= wanted * (1 - 1e-9));
  const step = wanted <= 1e6 ? Math.max(fine, 1) : steps.find((n) => n >= wanted) || Math.ceil(wanted / 8.64e10) * 8.64e10;
  const [unit, size] = step < 1e5 ? ["ms", 1000] : ["s", 1e6];
  const places = Math.max(0, Math.ceil(-Math.log10(step / size) - 1e-9));
  const all = [];
  for (let n = Math.ceil(visible.from / step); n * step <= visible.to; n++) {
    const [integer, fraction] = ((n * step) / size).toFixed(places).split(".");
    all.push([n * step, grouped(Number(integer)) + (fraction ? "." + fraction : "") + " " + unit]);
  }
  return all;
};

const newSvgElement = (name, attributes, text) => {
  const element = document.createElementNS(document.querySelector("svg").namespaceURI, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  if (text !== undefined) element.textContent = text;
  return element;
};

const zoomableChart = (svg) => {
  const grid = svg.querySelector(".ticks");
  const first = [...grid.childNodes];
  const shapes = [...svg.querySelectorAll(".placed [data-a]")];
  const origin = shapes.map((shape) => ["x", "width", "x1", "x2"].map((name) => [name, shape.getAttribute(name)]));
  const paths = [...svg.querySelectorAll(".placed path")];
  const groups = [...svg.querySelectorAll(".placed [data-long]")].map((group) => {
    const label = newSvgElement("text", { class: group.dataset.on, y: Number(group.querySelector("rect").getAttribute("y")) + 12.5 });
    return { group, bar: group.querySelector("rect"), old: group.querySelector("text"), label };
  });

  const reset = () => {
    grid.replaceChildren(...first);
    for (const path of paths) path.removeAttribute("transform");
    shapes.forEach((shape, n) => {
      shape.removeAttribute("visibility");
      for (const [name, value] of origin[n]) if (value !== null) shape.setAttribute(name, value);
    });
    for (const { old, label } of groups) {
      label.remove();
      if (old) old.removeAttribute("visibility");
    }
  };
  const moveShape = (shape) => {
    const a = Number(shape.dataset.a), b = Number(shape.dataset.b === undefined ? a : shape.dataset.b);
    shape.setAttribute("visibility", b < visible.from || a > visible.to ? "hidden" : "inherit");
    // An image is stretched, and clipped by the frame.
    const keep = shape.localName === "image" ? (x) => x : (x) => Math.min(Math.max(x, LEFT - 2), RIGHT + 2);
    const from = keep(xOf(a)), to = keep(xOf(b));
    if (shape.localName === "line") {
      shape.setAttribute("x1", from);
      shape.setAttribute("x2", from);
    } else {
      shape.setAttribute("x", from);
      shape.setAttribute("width", Math.max(to - from, 1.5));
    }
  };
  const moveLabel = ({ group, bar, old, label }) => {
    if (old) old.setAttribute("visibility", "hidden");
    const from = Math.max(Number(bar.getAttribute("x")), LEFT);
    const to = Math.min(Number(bar.getAttribute("x")) + Number(bar.getAttribute("width")), RIGHT);
    const text = [group.dataset.long, group.dataset.short].find((text) => text && text.length * 6 + 8 < to - from);
    if (!text || bar.getAttribute("visibility") === "hidden") return label.remove();
    label.textContent = text;
    label.setAttribute("x", from + 4);
    group.append(label);
  };
  return () => {
    if (isWholeRun()) return reset();
    const { top, bottom } = grid.dataset;
    grid.replaceChildren(...ticks().flatMap(([time, text]) => {
      const x = xOf(time);
      return [
        newSvgElement("line", { x1: x, x2: x, y1: top, y2: bottom }),
        newSvgElement("text", { class: "tick", x, y: Number(bottom) + 16, "text-anchor": x > RIGHT - 20 ? "end" : "middle" }, text),
      ];
    }));
    const scale = runLength / (visible.to - visible.from);
    const by = LEFT - LEFT * scale - (visible.from / (visible.to - visible.from)) * WIDTH;
    for (const path of paths) path.setAttribute("transform", `matrix(${scale} 0 0 1 ${by} 0)`);
    shapes.forEach(moveShape);
    groups.forEach(moveLabel);
  };
};

// The time at a place of a chart, or that of a line close to it. The lines of stages, faults and findings go before those of the grid.
const snappedTimeAt = (surface, place) => {
  const reach = (SNAP_PIXELS * 1000) / surface.getBoundingClientRect().width;
  const distance = (time) => Math.abs(xOf(time) - place);
  const nearest = (times) => times.filter((time) => distance(time) <= reach).sort((a, b) => distance(a) - distance(b))[0];
  const marks = [...surface.querySelectorAll(".placed line[data-a]")].map((line) => Number(line.dataset.a));
  return nearest(marks) ?? nearest(ticks().map(([time]) => time)) ?? timeAt(place);
};

// Such keys are the browser's: they zoom the page, or go back.
const hasModifier = (event) => event.ctrlKey || event.metaKey || event.altKey;

// Drag over a chart to zoom in. On touch screens dragging scrolls; use the buttons there.
const addDragZoom = (surface, xInPlot) => {
  let begun = null;
  const band = newElement("div", undefined, "chosen");
  surface.addEventListener("pointerdown", (event) => {
    if (event.button || event.pointerType === "touch") return;
    begun = { x: event.clientX, place: xInPlot(event) };
    surface.setPointerCapture(event.pointerId);
  });
  surface.addEventListener("pointermove", (event) => {
    if (!begun || Math.abs(event.clientX - begun.x) < 5) return;
    const frame = surface.getBoundingClientRect();
    band.style.left = Math.min(begun.x, event.clientX) + "px";
    band.style.width = Math.abs(event.clientX - begun.x) + "px";
    band.style.top = frame.top + "px";
    band.style.height = frame.height + "px";
    document.body.append(band);
  });
  surface.addEventListener("pointerup", (event) => {
    if (!begun) return;
    const [a, b] = [begun.place, xInPlot(event)].map((x) => Math.min(Math.max(x, LEFT), RIGHT)).sort((a, b) => a - b);
    const moved = Math.abs(event.clientX - begun.x) >= 5;
    begun = null;
    band.remove();
    if (!moved || b <= a) return;
    const [from, to] = [a, b].map((place) => snappedTimeAt(surface, place));
    if (to > from) showRange(from, to);
    else showRange(timeAt(a), timeAt(b));
  });
  surface.addEventListener("pointercancel", () => { begun = null; band.remove(); });
  surface.addEventListener("dblclick", actions.all);
  surface.addEventListener("keydown", (event) => {
    const step = { "+": "in", "=": "in", "-": "out", 0: "all" }[event.key]
      || (event.shiftKey && { ArrowLeft: "earlier", ArrowRight: "later" }[event.key]);
    if (!step || hasModifier(event)) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    actions[step]();
  });
};
const xInPlot = (surface) => (event) => {
  const frame = surface.getBoundingClientRect();
  return ((event.clientX - frame.left) / frame.width) * 1000;
};
