// Filters runs by words. The page is complete without this script.
(() => {
  const field = document.getElementById("filter");
  const rows = [...document.querySelectorAll("[data-words]")];
  if (!field) return;
  field.closest("p").hidden = false;
  const count = document.getElementById("found");
  const applyFilter = () => {
    const words = field.value.toLowerCase().split(/\s+/).filter((word) => word);
    let found = 0;
    for (const row of rows) {
      row.hidden = !words.every((word) => row.dataset.words.includes(word));
      if (!row.hidden) found += 1;
    }
    count.textContent = found === rows.length ? "" : `${found} of ${rows.length}`;
    return words.join(" ");
  };
  try {
    const hash = decodeURIComponent(window.location.hash.slice(1));
    if (!document.getElementById(hash)) field.value = hash;
  } catch {
    // The hash was not written by this page.
  }
  field.addEventListener("input", () => {
    const text = applyFilter();
    // A space tells a filter from the section of the same name.
    window.history.replaceState(null, "", "#" + encodeURIComponent(document.getElementById(text) ? text + " " : text));
  });
  applyFilter();
})();
