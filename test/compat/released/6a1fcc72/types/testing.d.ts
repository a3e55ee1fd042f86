/** `holdfast/testing`: an in-process cluster with a test-controlled clock (docs/reference/typescript.md). */
export { createTestCluster, type TestCluster, type TestClusterOptions } from "./testing/cluster.ts";
