// Unpacks numbers of `detail::packed`. Returns a function that reads them one by one, or null if the browser cannot
// decompress them.
const unpacked = async (element) => {
  const text = element.dataset.packed;
  element.removeAttribute("data-packed");
  if (!text || !("DecompressionStream" in window)) return null;
  const bytes = Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const plain = new Uint8Array(await new Response(stream).arrayBuffer());
  let at = 0;
  return () => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = plain[at++];
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  };
};

const newElement = (name, text, className) => {
  const element = document.createElement(name);
  if (text !== undefined) element.textContent = text;
  if (className) element.className = className;
  return element;
};

// Three significant digits, as in the rest of the page.
const digits = (value) => value.toFixed(value >= 99.95 || value === 0 ? 0 : value >= 9.995 ? 1 : value >= 0.9995 ? 2 : 3);
const grouped = (value) => String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ",");
const rate = (perSecond) => (perSecond >= 1000 ? grouped(perSecond) : digits(perSecond)) + "/s";
const duration = (us) => {
  if (us < 1) return Math.round(us * 1000) + " ns";
  if (us < 999.5) return digits(us) + " µs";
  return us < 999500 ? digits(us / 1000) + " ms" : digits(us / 1e6) + " s";
};
const timestamp = (us) => grouped(Math.floor(us / 1e6)) + "." + String(Math.floor(us / 1000) % 1000).padStart(3, "0") + " s";
