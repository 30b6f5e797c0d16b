// Opens the folds around the target of a link, which not every browser does, and all folded sections while the page is printed.
(() => {
  const reveal = (hash) => {
    const target = hash.length > 1 && document.getElementById(hash.slice(1));
    if (!target) return;
    for (let fold; (fold = target.closest("details:not([open])")); ) fold.open = true;
    target.scrollIntoView();
  };
  for (const event of ["load", "hashchange"]) window.addEventListener(event, () => reveal(window.location.hash));
  // A link to the current hash changes nothing in the URL.
  document.addEventListener("click", (event) => reveal(event.target.closest("a[href^='#']")?.hash ?? ""));
  window.addEventListener("beforeprint", () => {
    const closed = document.querySelectorAll("details.fold:not([open])");
    const show = (open) => closed.forEach((fold) => { fold.open = open; });
    show(true);
    window.addEventListener("afterprint", () => show(false), { once: true });
  });
})();
