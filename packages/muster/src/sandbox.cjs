// Jest runs tests in a sandbox: a realm with its own built-in classes, `process` and `require`, which cannot load ES modules. There, each
// entry hands over to Node's own `require`. So Muster exists once, and fake timers do not reach it. Only the sandbox is changed.
const vm = require('node:vm');

/** Outside a sandbox, the modules of Node are objects of this realm. */
exports.isSandbox = !(vm instanceof Object);

exports.load = (file) => {
  const node = vm.runInThisContext('globalThis');
  // Each test file has a new sandbox. Jobs get the variables that it has set.
  if (node[Symbol.for('muster.process')] !== process) {
    node[Symbol.for('muster.process')] = process;
    shareInstances(node);
    globalThis.expect?.addEqualityTesters?.([equalAcrossRealms(node)]);
  }
  // Jest can spy on a copy.
  return { ...node.process.getBuiltinModule('node:module').createRequire(file)(file) };
};

const errors = ['Error', 'AggregateError', 'RangeError', 'ReferenceError', 'SyntaxError', 'TypeError', 'URIError'];
const lists = ['Int8', 'Int16', 'Int32', 'Uint16', 'Uint32', 'Float32', 'Float64', 'BigInt64', 'BigUint64'];
/** Their constructors copy an instance. */
const copied = ['Map', 'Set', 'Date', 'RegExp', ...lists.map((name) => `${name}Array`)];

/** Lets `instanceof` in the sandbox accept results and errors from Node's realm. Subclasses inherit the method, and stay as they are. */
function shareInstances(node) {
  const usual = Function.prototype[Symbol.hasInstance];
  for (const name of ['Object', 'Array', 'Promise', ...errors, ...copied]) {
    const own = globalThis[name];
    function value(instance) {
      return usual.call(this, instance) || (this === own && usual.call(node[name], instance));
    }
    if (own !== node[name]) Object.defineProperty(own, Symbol.hasInstance, { value, configurable: true });
  }
}

/** Jest 29 finds that values differ if their classes are of different realms. This compares a copy in the sandbox instead. */
function equalAcrossRealms(node) {
  const copiers = new Map([
    [node.Object.prototype, (value) => Object.defineProperties({}, Object.getOwnPropertyDescriptors(value))],
    [node.Array.prototype, (value) => Object.setPrototypeOf(value.slice(), Array.prototype)],
    ...copied.map((name) => [node[name].prototype, (value) => new globalThis[name](value)]),
  ]);
  const copierOf = (value) =>
    typeof value === 'object' && value !== null ? copiers.get(Object.getPrototypeOf(value)) : undefined;
  /** Those that are being compared. A value may contain itself. */
  const open = new Set();
  return function equal(a, b, testers) {
    const [foreign, other] = copierOf(a) ? [a, b] : [b, a];
    const copy = copierOf(foreign);
    if (!copy || copierOf(other) || open.has(foreign) || other?.constructor?.name !== foreign.constructor?.name)
      return undefined;
    const own = copy(foreign);
    const isStrict = testers.some(({ name }) => name === 'typeEquality');
    open.add(foreign);
    try {
      return foreign === a ? this.equals(own, b, testers, isStrict) : this.equals(a, own, testers, isStrict);
    } finally {
      open.delete(foreign);
    }
  };
}
