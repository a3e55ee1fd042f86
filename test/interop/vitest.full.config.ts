/** `npm run test:full` runs the tests with third-party software that are too long for every change. */
import { projectOf } from "../support/project.ts";

export default projectOf("full", { reporters: ["default", "./test/support/reporter.ts"], maxWorkers: 1 });
