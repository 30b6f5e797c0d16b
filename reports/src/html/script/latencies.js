// Throughput and latencies of the visible range. Nothing is averaged: percentiles come from single operations, and from the histograms of
// `detail::buckets`, which include response times. Time slices are only used as a whole, and the page says which.
let allOperations = null;
const DOUBLING = 6;
const midpointOf = (index) => {
  const shift = Math.max((index >> DOUBLING) - 1, 0);
  return ((index - (shift << DOUBLING)) * 2 ** shift + 2 ** shift / 2) / 10;
};
const valueAtRank = (buckets, rank) => {
  let seen = 0;
  for (const [index, count] of buckets) if ((seen += count) >= rank) return midpointOf(index);
  return null;
};
const readSlices = (next, names) => {
  const bounds = [];
  const count = next();
  for (let reached = 0, n = 0; n < count; n++) {
    const from = reached + next();
    reached = from + next();
    bounds.push([from, reached]);
  }
  const slice = () => {
    let index = 0;
    return Array.from({ length: next() }, () => [(index += next()), next()]);
  };
  return { bounds, series: names.map((name) => ({ name, slices: bounds.map(slice) })) };
};
// The numbers of the slices that lie mostly in the visible range, or else of those that touch it.
const visibleSlices = ({ bounds }) => {
  const touching = [...bounds.keys()].filter((n) => bounds[n][0] < visible.to && bounds[n][1] > visible.from);
  const middle = (n) => (bounds[n][0] + bounds[n][1]) / 2;
  const inside = touching.filter((n) => middle(n) >= visible.from && middle(n) < visible.to);
  return inside.length ? inside : touching;
};
const sumOfVisible = (slices, of) => {
  const sum = new Map();
  for (const n of visibleSlices(slices)) {
    for (const [index, count] of slices.series[of].slices[n]) sum.set(index, (sum.get(index) || 0) + count);
  }
  return [...sum].sort((a, b) => a[0] - b[0]);
};
const countOf = (buckets) => buckets.reduce((sum, [, count]) => sum + count, 0);

// The curve of the visible range, as in `curve.rs`.
const curvePath = (plot, buckets) => {
  const { decades, low, high, top, height } = plot.dataset;
  const all = countOf(buckets);
  let path = "";
  for (let step = 0; step <= decades * 24; step++) {
    const beyond = 10 ** (-step / 24);
    if (all * beyond < 10) break;
    const latency = valueAtRank(buckets, Math.max(Math.ceil(all * (1 - beyond)), 1)) * 1000;
    const y = Number(top) + height * (1 - Math.log(Math.min(Math.max(latency, low), high) / low) / Math.log(high / low));
    path += (path ? "L" : "M") + (LEFT + (step / 24 / decades) * WIDTH).toFixed(1) + " " + y.toFixed(1);
  }
  return path;
};

const showLatencies = async (panel) => {
  const names = (panel.dataset.series || "").split("|");
  const percentiles = panel.dataset.percentiles.split("|").map((one) => one.split(" "));
  const next = await unpacked(panel);
  const slices = next && readSlices(next, names);
  const place = document.querySelector(".measured");
  const fold = newElement("details");
  const summary = newElement("summary", "Throughput and latency of this range");
  // On a phone, the table would push the charts off the screen.
  fold.open = !window.matchMedia("(max-width: 640px)").matches;
  const plot = document.querySelector("svg.curve");
  const line = plot && slices && plot.appendChild(newSvgElement("path", { class: "of-window" }));
  const row = (name, all, length, valueAt) => {
    const at = (share) => (all * (1 - share) < 10 ? "–" : duration(valueAt(Math.ceil(all * share))));
    const cells = [name, grouped(all), rate((all * 1e6) / length), ...percentiles.map(([, share]) => at(share)), all ? duration(valueAt(all)) : "–"];
    const element = newElement("tr");
    element.append(...cells.map((text, n) => newElement("td", text, n ? "number" : "text")));
    return element;
  };
  // Exact percentiles, if the page has every operation.
  const exact = () => {
    const lengths = [];
    for (let n = 0; n < allOperations.count; n++) {
      const within = allOperations.from[n] >= visible.from && allOperations.from[n] < visible.to;
      if (within && allOperations.kind[n] % 4 === 0) lengths.push(allOperations.to[n] - allOperations.from[n]);
    }
    const sorted = Float64Array.from(lengths).sort();
    return row("started in this range, service", sorted.length, visible.to - visible.from, (rank) => sorted[rank - 1]);
  };
  const measure = () => {
    panel.querySelector(".now").textContent = isWholeRun()
      ? "Drag over a chart, or use the buttons, to zoom in."
      : `${timestamp(visible.from)} to ${timestamp(visible.to)}, ${duration(visible.to - visible.from)}`;
    if (line) line.setAttribute("d", isWholeRun() ? "" : curvePath(plot, sumOfVisible(slices, 0)));
    if ((!slices && !allOperations) || isWholeRun()) return place.replaceChildren();
    const table = newElement("table", undefined, "data");
    const head = (text) => {
      const element = newElement("tr");
      const heads = [text, "ok", "throughput", ...percentiles.map(([name]) => name), "max"];
      element.append(...heads.map((text, n) => newElement("th", text, n ? "number" : "text")));
      return element;
    };
    if (allOperations) table.append(head("all clients, also beside the load"), exact());
    const slicesUsed = slices ? visibleSlices(slices).map((n) => slices.bounds[n]) : [];
    if (slicesUsed.length) {
      const [from, to] = [slicesUsed[0][0], slicesUsed[slicesUsed.length - 1][1]];
      table.append(head(`the load alone, planned from ${timestamp(from)} to ${timestamp(to)}`), ...slices.series.map(({ name }, n) => {
        const buckets = sumOfVisible(slices, n);
        return row(name, countOf(buckets), to - from, (rank) => valueAtRank(buckets, rank));
      }));
    }
    fold.replaceChildren(summary, table, newElement("p", "Time slices are not split; their latencies are accurate to 1 %. –: too few samples.", "muted"));
    place.replaceChildren(fold);
  };
  zoomListeners.push(measure);
  measure();
};
