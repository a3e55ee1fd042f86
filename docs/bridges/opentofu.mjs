#!/usr/bin/env node
// `node opentofu.mjs FOLDER [PORT]` runs `holdfast bridge opentofu FOLDER --port PORT`.
const [folder, port = "6811"] = process.argv.slice(2);
process.argv.splice(2, Infinity, "bridge", "opentofu", "--port", port, "--", ...(folder ? [folder] : []));
await import("../../bin/holdfast.js");
