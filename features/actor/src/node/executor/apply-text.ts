// Guesses from the source text of an actor's `apply` whether it changes the state in place or returns a new one, for
// `ApplyCheck`.

/** Hints from the source text of an `apply` function. It is not parsed, so strings and comments count as code. */
export interface ApplyText {
  /** It may return a value. */
  readonly returns: boolean;
  /** It has no means to change anything: no assignment, and only calls that are known to read. */
  readonly isPure: boolean;
  /** It assigns, or calls a method that changes a collection. */
  readonly writes: boolean;
  /** It writes to the state parameter by name: `state.count += 1`, `state.items.push(…)`. */
  readonly writesState: boolean;
  /** It has `{ ...state }`, `state.filter(…)` or the like. */
  readonly copiesState: boolean;
  /** It calls something that changes in place, and returns what may look like a copy. */
  readonly returnsParts: boolean;
  /** The state is a parameter that it does not use. */
  readonly ignoresState: boolean;
}

const head = /^(?:async\s*)?(?:function\b\s*)?[\w$]*\s*\(/;
const declaration = /\b(?:const|let|var)\s*(?:[\w$]+|\{[^={}]*\}|\[[^=[\]]*\])\s*=(?!=)/g;
const assignment = /(?<![=!<>])=(?![=>])|<<=|>>=|\+\+|--|\bdelete\b/;
const change = /\.(?:push|pop|shift|unshift|splice|sort|reverse|fill|set|add|clear)\(/;
const parts = /\.splice\(|\bObject\.assign\((?!\s*\{)/;
/**
 * Calls that only read. A callback must be an inline arrow, since a function that is passed by name may change its
 * argument.
 */
const reading = [
  /(?<![\w$.])(?:if|switch|for|while|return|of|in|case|typeof|structuredClone|Number|String|BigInt)\s*\(/,
  /\bnew (?:Map|Set|Date|Error)\(|\bMath\.\w+\(|\bObject\.(?:keys|values|entries|fromEntries)\(|\bObject\.assign\((?=\s*\{)/,
  /\.(?:concat|slice|includes|indexOf|has|toLowerCase|toUpperCase|toSpliced)\(/,
  /\.(?:map|filter|find|findIndex|some|every|reduce)\((?=\s*(?:[\w$]+|\([^()]*\))\s*=>)/,
];
const readingCall = new RegExp(reading.map(({ source }) => source).join('|'), 'g');
const call = /[\w$)\].\u0080-\uffff]\s*[(`]|\bnew\b|\[native code]/;

/** Guesses from the source text of `apply` whether it changes the state or returns a new one. */
export function readApply(source: string): ApplyText {
  const code = source.replace(head, '(');
  const [, name] = /^\(?\s*([\w$]+)/.exec(code) ?? [];
  const state = name === undefined ? '(?!)' : `(?<![\\w$])(?<![^.]\\.)${name.replaceAll('$', '\\$')}(?![\\w$])`;
  // To assign to the parameter itself changes nothing.
  const assigns = assignment.test(
    code.replace(declaration, ' ').replace(new RegExp(`${state}\\s*[-+]?=(?![=>])`, 'g'), ' '),
  );
  const copy = `\\.\\.\\.${state}\\s*[,}\\]]|${state}\\.(?:filter|map|concat)\\(|(?:assign\\(\\{\\},|(?:structuredClone|new Map|new Set)\\()\\s*${state}\\s*[,)]`;
  const part = `${state}(?:\\.[\\w$]+|\\[[^\\]]*\\])`;
  const write = `${part}+\\s*(?:[-+*/|&?]*=(?![=>])|\\+\\+|--)|(?:delete |\\+\\+|--)${part}|(?:${state}|${part}+)${change.source}`;
  return {
    returns: /\b(return|async)\b|=>|\[native code]/.test(source),
    isPure: !assigns && !call.test(code.replace(readingCall, ';')),
    writes: assigns || change.test(code) || parts.test(code),
    writesState: new RegExp(write).test(code),
    copiesState: new RegExp(copy).test(code),
    returnsParts: parts.test(code),
    ignoresState: code.match(new RegExp(state, 'g'))?.length === 1,
  };
}
