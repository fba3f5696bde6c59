import { requireTool } from "./tools.mjs";

const { browser, node } = requireTool("globals");
const markupSinks = ["innerHTML", "outerHTML", "insertAdjacentHTML", "setHTMLUnsafe", "createContextualFragment", "write"];

export default [
  requireTool("@eslint/js").configs.recommended,
  { rules: { "eqeqeq": "error", "no-shadow": "error", "no-var": "error", "prefer-const": "error" } },
  { files: ["tests/page/*.mjs"], languageOptions: { globals: { ...browser, ...node } } },
  {
    files: ["proxy/tools/top/page/*.js"],
    languageOptions: { globals: browser },
    rules: {
      "no-restricted-properties": ["error", ...markupSinks.map(property => ({ property, message: "Names must stay text." }))],
    },
  },
];
