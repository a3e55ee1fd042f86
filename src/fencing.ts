/** `holdfast/fencing`: fencing token checks for the resource that a lock protects. */
export {
  createFenceGuard,
  createMemoryFenceStore,
  FenceError,
  type FenceGuard,
  type FenceGuardOptions,
  type FenceMarks,
  type FenceRefusal,
  type FenceStore,
  type Presented,
} from "./fencing/guard.ts";
export { fenced, type Next } from "./fencing/http.ts";
