// The tests of the live page, which share one browser: tests/run page
// After that step has built the programs, this runs some of them: node --test-name-pattern=filter tests/page/main.mjs

import "./views.mjs";
import "./tables.mjs";
import "./filter.mjs";
import "./searches.mjs";
import "./refresh.mjs";
import "./accessibility.mjs";
import "./real.mjs";
import "./incidents.mjs";
import "./teams.mjs";
