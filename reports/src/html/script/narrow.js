// Fits charts and tables to a phone. Without this script, they scroll within their frames.
(() => {
  const phone = window.matchMedia("screen and (max-width: 640px)");
  // A chart keeps its height and loses width. The style sheet stretches its text back.
  const fitChart = (svg) => {
    const { width, height } = svg.viewBox.baseVal;
    svg.closest(".wide").classList.toggle("fitted", phone.matches);
    svg.setAttribute("preserveAspectRatio", "none");
    svg.style.setProperty("--height", height + "px");
    svg.style.setProperty("--stretch", width / (svg.getBoundingClientRect().width || width));
  };
  // The cells of a table that is too wide wrap, each with the heading that was above it.
  const fitTable = (table) => {
    if (!phone.matches) return table.classList.remove("stacked");
    if (table.matches(".stacked, details:not([open]) *") || table.offsetWidth <= table.parentElement.clientWidth) return;
    const headings = new Map([...(table.tHead?.rows[0].cells ?? [])].map((cell) => [cell.offsetLeft, cell.textContent]));
    const cells = [...table.querySelectorAll("td:not([colspan])")].map((cell) => [cell, headings.get(cell.offsetLeft)]);
    for (const [cell, heading] of cells) if (heading) cell.dataset.heading = heading;
    table.classList.add("stacked");
  };
  const fit = () => {
    document.querySelectorAll("svg[data-axis], svg.curve").forEach(fitChart);
    document.querySelectorAll(".scroll > table").forEach(fitTable);
  };
  fit();
  window.addEventListener("resize", fit);
  document.addEventListener("toggle", fit, true);
})();
