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
      // `seed=7` does not find seed 70.
      row.hidden = !words.every((word) => row.dataset.words.includes(/^seed=./.test(word) ? word + " " : word));
      if (!row.hidden) found += 1;
    }
    count.textContent = found === rows.length ? "" : `${found} of ${rows.length}`;
    return words.join(" ");
  };
  const readUrl = () => {
    field.value = new URLSearchParams(window.location.hash.slice(1)).get("filter") ?? "";
    applyFilter();
  };
  field.addEventListener("input", () => window.history.replaceState(null, "", "#filter=" + encodeURIComponent(applyFilter())));
  window.addEventListener("hashchange", readUrl);
  readUrl();
})();
