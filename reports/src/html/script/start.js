// The page is complete without this script.
document.documentElement.classList.add("scripted");
document.querySelectorAll("[data-proof]").forEach(addProofButton);
document.querySelectorAll("figure").forEach(addLegendToggles);
if (runLength > 0) {
  document.body.append(tooltip);
  for (const svg of plots) {
    zoomListeners.push(zoomableChart(svg));
    addDragZoom(svg, xInPlot(svg));
    addCursor(svg);
  }
  const panel = document.getElementById("zoom");
  panel.hidden = false;
  for (const button of panel.querySelectorAll("button")) button.addEventListener("click", actions[button.dataset.do]);
  showRangeOfUrl();
  window.addEventListener("hashchange", showRangeOfUrl);
  showLatencies(panel);
  const operations = document.getElementById("operations");
  if (operations) showOperations(operations);
}
