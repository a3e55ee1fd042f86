/** Reads the zone at the end of a time. */

/** Some abbreviations have several meanings. */
const abbreviations: readonly (readonly [hours: number, names: string])[] = [
  [-10, "hst"],
  [-9, "akst"],
  [-8, "akdt pst"],
  [-7, "pdt mst"],
  [-6, "mdt cst"],
  [-5, "cdt est"],
  [-4, "edt ast"],
  [-3, "adt"],
  [0, "z utc gmt wet"],
  [1, "west cet wat bst ist"],
  [2, "cest eet cat sast ist"],
  [3, "eest msk eat idt ast"],
  [5, "pkt"],
  [5.5, "ist"],
  [6, "bst"],
  [7, "wib"],
  [8, "hkt awst cst pst"],
  [9, "jst kst"],
  [9.5, "acst"],
  [10, "aest"],
  [10.5, "acdt"],
  [11, "aedt"],
  [12, "nzst"],
  [13, "nzdt"],
];

/** Returns the offsets in milliseconds that a lowercase zone can mean. Returns none if it is unknown. */
export function offsetsOf(zone: string): readonly number[] {
  // Go, and therefore Prometheus, prints both an offset and an abbreviation.
  const [, sign, hours, minutes = 0] =
    /^(?:utc|gmt)?([+-])([01]\d|2[0-3])(?::?([0-5]\d))?(?: [a-z]{3,4})?$/.exec(zone) ?? [];
  if (hours === undefined)
    return abbreviations
      .filter(([, names]) => names.split(" ").includes(zone))
      .map(([count]) => count * 3_600_000);
  return [(sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000];
}
