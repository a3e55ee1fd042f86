/** The page's stylesheet and icon, embedded as strings so that the build needs only the compiler. Pure. */

export const style = `:root {
  color-scheme: light dark;
  --back: #f6f7f9;
  --panel: #fff;
  --ink: #1b1f24;
  --soft: #5b6570;
  --line: #dfe3e8;
  --link: #0b57c2;
  --good: #14713a;
  --good-back: #e4f5ea;
  --weak: #7a4b00;
  --weak-back: #fff2d6;
  --bad: #fff;
  --bad-back: #b3161d;
  --alarm: #b3161d;
  font: 16px/1.45 system-ui, sans-serif;
  background: var(--back);
  color: var(--ink);
}
@media (prefers-color-scheme: dark) {
  :root {
    --back: #14171b;
    --panel: #1d2126;
    --ink: #e6e9ed;
    --soft: #a0a9b4;
    --line: #333a42;
    --link: #8ab8ff;
    --good: #8fe0ab;
    --good-back: #16301f;
    --weak: #ffd88a;
    --weak-back: #3a2c0c;
    --bad: #fff;
    --bad-back: #a3161c;
    --alarm: #ff9a96;
  }
}
* { box-sizing: border-box; }
body { margin: 0; }
header, main { max-width: 76rem; margin: auto; padding: 0.75rem 1rem; }
header { display: flex; flex-wrap: wrap; align-items: center; gap: 0.5rem 1rem; }
@media (max-width: 40rem) {
  #search { order: 1; flex-basis: 100%; }
  .at { margin-left: auto; }
}
noscript { display: block; max-width: 76rem; margin: auto; padding: 0 1rem; }
@media (scripting: none) {
  #search { visibility: hidden; }
}
.home { font-size: 1.15rem; font-weight: 700; color: inherit; text-decoration: none; overflow-wrap: anywhere; }
.home span { font-weight: 400; color: var(--soft); }
#search { flex: 1 1 14rem; }
.at { margin: 0; color: var(--soft); font-variant-numeric: tabular-nums; }
a { color: var(--link); text-underline-offset: 0.15em; }
a:not(:hover) { text-decoration-color: color-mix(in srgb, currentColor 35%, transparent); }
:focus-visible { outline: 3px solid var(--link); outline-offset: 2px; border-radius: 3px; }
input, button { font: inherit; color: inherit; padding: 0.4rem 0.7rem; border: 1px solid var(--soft); border-radius: 6px; background: var(--panel); }
input { width: 100%; }
button { cursor: pointer; font-weight: 600; white-space: nowrap; }
h1 { font-size: 1.5rem; line-height: 1.25; margin: 0.75rem 0 0.25rem; overflow-wrap: anywhere; white-space: pre-wrap; }
h1.long { font-size: 1rem; }
h1:focus { outline: none; }
h2 { font-size: 1rem; margin: 0 0 0.4rem; }
section, .panel { background: var(--panel); border: 1px solid var(--line); border-radius: 8px; padding: 0.75rem 1rem; margin: 0 0 1rem; min-width: 0; }
.panel p { margin: 0.4rem 0; }
.columns { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 26rem), 1fr)); gap: 0 1rem; align-items: start; }
.banner { border-radius: 8px; padding: 0.6rem 1rem; margin: 0 0 1rem; overflow-wrap: anywhere; }
.banner p { margin: 0.25rem 0 0; }
.good { color: var(--good); background: var(--good-back); }
.weak { color: var(--weak); background: var(--weak-back); }
.banner.bad { color: var(--bad); background: var(--bad-back); }
.banner.bad strong { font-size: 1.15rem; }
.alarm, tr.bad .small { color: var(--alarm); }
.small { font-size: 0.85rem; color: var(--soft); overflow-wrap: anywhere; }
.small .who { color: inherit; }
.ref { font: 0.85em ui-monospace, monospace; color: var(--soft); white-space: nowrap; }
.token { font-size: 0.8rem; padding: 0 0.4em; border-radius: 4px; color: var(--good); background: var(--good-back); }
.none { margin: 0; color: var(--soft); }
.state { margin: 0 0 1rem; overflow-wrap: anywhere; }
.line { display: flex; gap: 0.5rem; margin: 0.4rem 0; }
.tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(6.5rem, 1fr)); gap: 0.5rem; margin: 0; }
.tiles div { display: flex; flex-direction: column-reverse; }
.members { grid-template-columns: repeat(auto-fit, minmax(9rem, 1fr)); padding: 0; list-style: none; }
.members li { border-left: 4px solid var(--line); padding-left: 0.6rem; }
.members .leader { border-color: var(--good); }
.members .down { border-color: var(--alarm); color: var(--alarm); }
.counts { grid-template-columns: repeat(auto-fit, minmax(5.2rem, 1fr)); }
.tiles dt { color: var(--soft); font-size: 0.85rem; }
.tiles dd { margin: 0; font-size: 1.5rem; font-weight: 600; font-variant-numeric: tabular-nums; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
caption { text-align: left; }
th { text-align: left; font-size: 0.85rem; font-weight: 600; color: var(--soft); padding: 0.2rem 0.6rem 0.2rem 0; }
td { vertical-align: top; border-top: 1px solid var(--line); padding: 0.4rem 0.6rem 0.4rem 0; overflow-wrap: anywhere; }
td:not(:first-child), th:not(:first-child) { white-space: nowrap; width: 1%; }
td:last-child, th:last-child { padding-right: 0; }
.name { font-weight: 600; white-space: pre-wrap; display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 3; overflow: hidden; }
.unseen { font-size: 0.75em; border: 1px solid currentColor; border-radius: 3px; padding: 0 0.2em; margin: 0 0.1em; }
.chain, .chain ul { padding-left: 1.25rem; margin: 0.2rem 0; overflow-wrap: anywhere; }
.chain .name { display: inline; }
.pair { margin-right: 0.5rem; }
pre { margin: 0.4rem 0; padding: 0.5rem 0.7rem; background: var(--back); border-radius: 6px; overflow-x: auto; white-space: pre-wrap; overflow-wrap: anywhere; }
`;

/** A padlock favicon. Browsers request an icon whether or not the page has one. */
export const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><path d="M9 14V10a7 7 0 0 1 14 0v4" fill="none" stroke="#5b7fb5" stroke-width="4"/><rect x="5" y="14" width="22" height="15" rx="3" fill="#0b57c2"/></svg>
`;
