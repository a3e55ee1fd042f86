/** Selects a timeline's bars by pointer and by keyboard. */

/** Calls `select` with the key of the bar that the user points at or focuses. */
export function watchChart(document: Document, select: (key: string) => void): void {
  for (const event of ["mouseover", "focusin"])
    document.addEventListener(event, ({ target }) => {
      const key = (target as Element).closest("[data-bar]")?.getAttribute("data-bar");
      if (typeof key === "string") select(key);
    });
  // A clicked bar stays selected, so that the pointer can cross other bars on its way to the details.
  document.addEventListener("mouseout", () => {
    const key = document.activeElement?.getAttribute("data-bar");
    if (typeof key === "string") select(key);
  });
  document.addEventListener("keydown", (event) => {
    const target = event.target as SVGElement;
    const next = target.hasAttribute("data-bar") ? neighborOf(target, event.key) : undefined;
    if (next === undefined) return;
    event.preventDefault();
    next.focus();
  });
}

/** Left and right move within a row, up and down to the closest bar of the next row. */
function neighborOf(bar: SVGElement, key: string): SVGElement | undefined {
  const rows = Array.from(bar.closest(".chart")?.querySelectorAll(".row") ?? [], (row) =>
    Array.from(row.querySelectorAll<SVGElement>("[data-bar]")),
  );
  const at = rows.findIndex((row) => row.includes(bar));
  const own = rows[at] ?? [];
  const distanceTo = (other: SVGElement): number =>
    Math.abs(other.getBoundingClientRect().left - bar.getBoundingClientRect().left);
  const closestIn = (row: readonly SVGElement[] = []): SVGElement =>
    row.toSorted((a, b) => distanceTo(a) - distanceTo(b))[0] ?? bar;
  switch (key) {
    case "ArrowLeft":
      return own[own.indexOf(bar) - 1] ?? bar;
    case "ArrowRight":
      return own[own.indexOf(bar) + 1] ?? bar;
    case "ArrowUp":
      return closestIn(rows[at - 1]);
    case "ArrowDown":
      return closestIn(rows[at + 1]);
    case "Home":
      return own[0];
    case "End":
      return own.at(-1);
    default:
      return undefined;
  }
}
