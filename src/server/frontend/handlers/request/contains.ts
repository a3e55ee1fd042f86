/** The `contains` parameter of lists. */
export function createTextFilter(contains = ""): (text: string) => boolean {
  const wanted = contains.normalize("NFC").toLowerCase();
  return (text) => wanted === "" || text.toLowerCase().includes(wanted);
}
