// The npm packages of these tests. `tests/steps/tools page` installs them under target/.

import { createRequire } from "node:module";

export const requireTool = createRequire(new URL("../../target/test-page/", import.meta.url));
