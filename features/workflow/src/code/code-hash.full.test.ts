import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Code } from './code-hash.ts';

type Files = Readonly<Record<string, string>>;

/** The first file is the jobs module. */
function codeOf(files: Files): Code {
  const at = (path: string) => files[posix.relative('/', path)];
  return new Code({
    entry: `/${Object.keys(files)[0]}`,
    read: (path) => at(path) ?? '',
    resolve: (from, name) =>
      [posix.join(posix.dirname(from), name), `/node_modules/${name}.js`].find((path) => at(path) !== undefined),
  });
}

const hashOf = (files: Files) => codeOf(files).hashOf('a');

/** `«before|after»` marks what is edited. */
function hashesOf(given: string | Files) {
  const files = Object.entries(typeof given === 'string' ? { 'jobs.mjs': given } : given);
  return ['$1', '$2'].map((side) =>
    hashOf(Object.fromEntries(files.map(([name, text]) => [name, text.replaceAll(/«(.*?)\|(.*?)»/gs, side)]))),
  );
}

const a = (body: string) => `export const a = checkpoint(async (args, ctx) => { ${body} });`;

describe('The code of a checkpoint has changed with', () => {
  it.each<[string, string | Files]>([
    ['its function', a('return «1|2»')],
    ['the spaces in a text', a('return `a«|  »b`')],
    ['a text that becomes a number', a('return «"1"|1n»')],
    ['a regular expression', a('return /x/«|g»')],
    ['a constant', `const port = «80|443»; ${a('return { port }')}`],
    ['a function that a function calls', `function f() { g() } function g() { f(«1|2») } ${a('f()')}`],
    ['a class', `class T { m() { return «1|2» } } ${a('new T()')}`],
    ['a default value', `const n = «1|2»; const f = ({ x = n }) => x; ${a('f({})')}`],
    ['a computed key', `const k = «"x"|"y"»; ${a('return [{ [k]: 1 }]')}`],
    ['a member that it uses', `const s = { db: { port: «1|2» } }; ${a('const { db } = s')}`],
    ['a member that a method uses', `const s = { n: «1|2», f() { return this.n } }; ${a('s.f()')}`],
    [
      'a member that an assigned method uses',
      `const s = {}; s.f = function () { this.g() }; s.g = () => «1|2»; ${a('s.f()')}`,
    ],
    [
      'the work of a wrapper that is named checkpoint',
      `const checkpoint = (t, f) => base(f); export const a = checkpoint(title, () => «1|2»)`,
    ],
    ['an option of such a wrapper', `export const a = checkpoint(work, { table: '«x|y»' })`],
    ['an argument of a method that is named checkpoint', a(`db.checkpoint(name, '«PASSIVE|TRUNCATE»')`)],
    ['what a switch decides on', `let n; switch («1|2») { case 1: n = 1 } ${a('return n')}`],
    ['the default of a member', `const { n = «1|2» } = process.env; ${a('return n')}`],
    ['a member that is spread in', `const b = { n: «1|2» }, s = { ...b }; ${a('s.n')}`],
    ['an object that hides a spread member', `const b = { db: { n: 1 } }, s = { ...b«|, db: {}» }; ${a('s.db.n')}`],
    ['the same from a spread', `const b = { db: { n: 1 } }, c = { «|db: {}» }, s = { ...b, ...c }; ${a('s.db.n')}`],
    [
      'a member that is set on another name of the exports',
      { 'j.mjs': `import s from './s.cjs'; ${a('s.n')}`, 's.cjs': 'const s = module.exports = {}; s.n = «1|2»' },
    ],
    ['a member that is set later', `const s = {}; s.n = «1|2»; ${a('s.n')}`],
    ['a member that is set on an instance', `const u = new URL(base); u.pathname = '«a|b»'; ${a('f(u.href)')}`],
    ['a part of an instance', `const u = new URL(base); u.searchParams.set('v', «1|2»); ${a('u.toString()')}`],
    ['a member that is set on a class', `class M { static f() { g(this.n) } } M.n = «1|2»; ${a('M.f()')}`],
    ['a member that is set for a method', `const s = { f() { g(this.n) } }; s.n = «1|2»; ${a('s.f()')}`],
    ['an instance in an object', `const s = { u: new URL(base) }; s.u.pathname = '«a|b»'; ${a('f(s.u.href)')}`],
    [
      'an instance that CommonJS exports',
      {
        'j.mjs': `import s from './s.cjs'; ${a('f(s.u.href)')}`,
        's.cjs': `exports.u = new URL(base); exports.u.pathname = '«a|b»'`,
      },
    ],
    ['a constant that takes another member of a result', `const s = load(), url = s.«x|y»; ${a('f(url)')}`],
    ['a member that is set to its neighbour', `const s = { d: { x: «1|2» } }; s.d.y = s.d.x; ${a('f(s.d.y)')}`],
    ['a constant that takes another item', `const l = [1, 2], n = l[«0|1»]; ${a('f(n)')}`],
    ['a constant that takes another variable of the environment', `const url = process.env.«X|Y»; ${a('f(url)')}`],
    ['a pattern that takes another one', `const { «X|Y»: url } = process.env; ${a('f(url)')}`],
    ['a constant that takes another global', `const s = { read: «Number|String» }; ${a('s.read(1)')}`],
    [
      'the order of parameters that are members',
      { 'j.ts': `class M { constructor(«private x, private y|private y, private x») {} } ${a('M')}` },
    ],
    [
      'a member that a method of another object uses',
      `const b = { f() { this.n } }, s = { ...b, n: «1|2» }; ${a('s.f()')}`,
    ],
    ['a member that a wrapped method uses', `const s = { n: «1|2», f: retry(function () { this.n }) }; ${a('s.f()')}`],
    ['any member, if a method passes its object on', `const s = { n: «1|2», f() { g(this) } }; ${a('s.f()')}`],
    ['a member that a getter uses', `const s = { n: «1|2», get m() { return this.n } }, { m } = s; ${a('m.length')}`],
    ['an object that contains itself', `const s = { f() { this.s.f(«1|2») } }; s.s = s; ${a('s.f()')}`],
    ['one of two instances', `const u = given ?? new URL(base); u.pathname = '«a|b»'; ${a('u.href')}`],
    ['a default in a pattern', `const s = {}, n = «1|2»; ${a('const { d: { x = n } } = s')}`],
    ['the rest of a pattern', `const s = { n: 1, m: «1|2» }; ${a('const { n, ...rest } = s')}`],
    ['the start of a loop', `const l = []; for (let i = «0|1»; i < 3; i++) l.push(i); ${a('l')}`],
    ['what a loop skips', `const l = []; for (const x of m) { if (x === «1|2») continue; l.push(x) } ${a('l')}`],
    ['another variable of a loop', `const l = []; for (const [k, v] of m) l.push(«k|v»); ${a('l')}`],
    ['a change of a variable of a block', `let n; { let k = 1; if (c) k += «1|2»; n = k } ${a('n')}`],
    ['the branch of a condition', `let n; if (c) «n = 1|{} else n = 1»; ${a('n')}`],
    ['a condition before `&&`', `let n; «c|d» && (n = 1); ${a('n')}`],
    [
      'another function of a package that a file exports',
      { 'j.mjs': `import { rm, cp } from './m.mjs'; ${a('«rm|cp»()')}`, 'm.mjs': `export * from 'fs'` },
    ],
    ['the second call of a chain', `const m = new Map(); m.set('x', 1).set('y', «1|2»); ${a('m')}`],
    ['what is added to a list in a map', `const m = new Map([['x', []]]); m.get('x').push(«1|2»); ${a('m')}`],
    ['what is added to a list that may be new', `const s = {}; (s.l ??= []).push(«1|2»); ${a('s.l')}`],
    ['what is added to one of two lists', `const l = [], m = []; (c ? l : m).push(«1|2»); ${a('l')}`],
    ['a member that a pattern sets', `const s = {}; [s.host, s.port] = f(«1|2»); ${a('s.host')}`],
    ['what a loop assigns to it', `let n; for (n of [«1|2»]) if (f(n)) break; ${a('n')}`],
    [
      'a variable of a block that skips',
      `const l = []; for (;;) { { const k = «1|2»; if (k) break } l.push(1) } ${a('l')}`,
    ],
    [
      'a member that a method of a file uses, which no variable holds',
      { 'j.mjs': a(`require('./m.cjs').up()`), 'm.cjs': 'module.exports = { n: «1|2», up() { f(this.n) } }' },
    ],
    [
      'a member that an exported getter uses',
      {
        'j.mjs': `import { url } from './m.cjs'; ${a('url')}`,
        'm.cjs': 'module.exports = { n: «1|2», get url() { return this.n } }',
      },
    ],
    [
      'a member that a getter uses whose result is in another object',
      `const s = { n: «1|2», get m() { return this.n } }, t = { m: s.m }; ${a('t.m')}`,
    ],
    ['the condition of a spread that gives its member', `const s = { ...(«c|d» && { n: 1 }) }; ${a('s.n')}`],
    ['the branch that gives its member', `const s = c ? «{ n: 1 } : {}|{} : { n: 1 }»; ${a('s.n')}`],
    [
      'a member that is set on a class which is the default export',
      {
        'j.mjs': `import M from './m.mjs'; ${a('M.up()')}`,
        'm.mjs': 'export default class M { static up() { M.n } } M.n = «1|2»',
      },
    ],
    ['an item that is set', `const l = [0]; l[1] = «1|2»; ${a('l.join()')}`],
    ['a list that is filled', `const l = []; for (const x of «[1]|[2]») l.push(x); ${a('return l')}`],
    ['a condition', `let n = 1; if («true|false») n = 2; ${a('return n')}`],
    ['another member of a result', `const { «x|y»: n } = make(); ${a('return n')}`],
    ['another package', `import { f } from '«pg|mysql»'; ${a('f()')}`],
    ['what a wrapper gets', { 'j.mjs': `import { w } from './w.mjs'; export const a = w(() => «1|2»)`, 'w.mjs': '' }],
    [
      'its wrapper',
      { 'j.mjs': `import w from './w.mjs'; export const a = w(f)`, 'w.mjs': 'export default () => «1|2»' },
    ],
    ['a file that exports it', { 'j.mjs': `export * from './s.mjs'`, 's.mjs': a('return «1|2»') }],
    ['a package that exports it', { 'j.mjs': `export { a } from 'steps'`, 'node_modules/steps.js': a('«1|2»') }],
    ['a whole module', { 'j.mjs': `import * as m from './m.mjs'; ${a('m[args]')}`, 'm.mjs': 'export const x = «1|2»' }],
    ['a file that it imports itself', { 'j.mjs': a(`import('./m.mjs').then(f)`), 'm.mjs': 'export let x = «1|2»' }],
    ['a script that it imports', { 'j.mjs': a(`await import('./m.mjs')`), 'm.mjs': 'await query("«A|B»")' }],
    ['a script whose name has backticks', { 'j.mjs': a('await import(`./m.mjs`)'), 'm.mjs': 'query("«A|B»")' }],
    ['a script that also exports', { 'j.mjs': a(`await import('./m.mjs')`), 'm.mjs': 'export let x; query("«A|B»")' }],
    [
      'a script of a script',
      { 'j.mjs': a(`await import('./m.mjs')`), 'm.mjs': `import './n.mjs'`, 'n.mjs': 'f(«1|2»)' },
    ],
    [
      'a file that it imports by its URL',
      {
        'j.mjs': a(`const { f } = await import(new URL('./m.mjs', import.meta.url))`),
        'm.mjs': 'export let f = «1|2»',
      },
    ],
    [
      'a script whose URL has a bare name in backticks',
      { 'j.mjs': a('await import(new URL(`m.mjs`, import.meta.url))'), 'm.mjs': 'f(«1|2»)' },
    ],
    [
      'a compiled script that it requires',
      {
        'j.cjs': `exports.a = checkpoint(() => require('./m.cjs'))`,
        'm.cjs': 'Object.defineProperty(exports, "__esModule", { value: true }); query("«A|B»")',
      },
    ],
    ['JSON', { 'j.mjs': `import s from './s.json' with { type: 'json' }; ${a('s.n')}`, 's.json': '{"n":«1|2»}' }],
    [
      'a variable of the environment',
      { 'j.mjs': `import './e.mjs'; ${a('process.env.N')}`, 'e.mjs': 'process.env.N = «1|2»' },
    ],
    ['a file that cannot be parsed', { 'j.mjs': `import { f } from './m.js'; ${a('f()')}`, 'm.js': '%% «1|2»' }],
    [
      'a required file',
      {
        'j.cjs': `const { n } = require('./s.cjs'); exports.a = checkpoint(() => n)`,
        's.cjs': 'module.exports = { n: «1|2» }',
      },
    ],
    [
      'a file that createRequire loads',
      {
        'j.mjs': `const load = createRequire(import.meta.url); ${a(`load('./s.cjs')()`)}`,
        's.cjs': 'module.exports = () => «1|2»',
      },
    ],
    ['another function of a package', `import { rm, cp } from 'fs'; ${a('«rm|cp»()')}`],
    ['another global', a('«setTimeout|setInterval»(f)')],
    ['the order of two constants', `const x = 1, y = 2; ${a('f(«x, y|y, x»)')}`],
    ['an outer variable in the place of an inner one', a('l.map((x) => m.map((«x|y») => x))')],
    ['another of its functions', a('function f() { 1 } function g() { 2 } «f|g»()')],
    ['another of its classes', a('class F { x } class G { y } new «F|G»()')],
    ['another variable of an inner block', a('if (c) { var x = 1, y = 2 } f(«x|y»)')],
    ['a member with the name of a variable', `const x = 1, y = 1; ${a('f().«x|y»')}`],
    ['a constant of a block', `let n; if (c) { const k = «1|2», m = [k]; const l = m; n = l } ${a('n')}`],
    ['a variable in `try`', `try { var n = «1|2» } catch {} ${a('n')}`],
    ['a compiled enum', `var E; (function (E) { E['x'] = «1|2» })(E || (E = {})); ${a('E.x')}`],
    ['a file that a bundle loads late', `var n; var init = __esm({ 'n.js'() { n = «1|2» } }); init(); ${a('n')}`],
    [
      'a file that compiled TypeScript exports',
      { 'j.js': `__exportStar(require('./s.js'), exports)`, 's.js': 'exports.a = w(() => «1|2»)' },
    ],
    [
      'the default that compiled TypeScript takes from CommonJS',
      {
        'j.js': `const s = __importDefault(require('./s.js')); exports.a = checkpoint(() => s.default.n)`,
        's.js': 'exports.n = «1|2»',
      },
    ],
    ['an enum', { 'j.ts': `enum E { x = «1|2» } ${a('return E.x as number')}` }],
    [
      'its function in a bundle',
      { 'j.cjs': 'var o = {}; put(o, { a: () => a }); module.exports = wrap(o); var a = checkpoint(() => «1|2»)' },
    ],
  ])('%s', (_, files) => {
    const [before, after] = hashesOf(files);
    expect(after).not.toBe(before);
  });
});

it.each([
  [`ctx.isDryRun || (await import('./m.mjs'))`, true],
  [`args.isDue && require('./m.mjs')`, true],
  [`cached ??= await import('./m.mjs')`, false],
  [`const { f } = await import('./m.mjs')`, false],
])('Whether %s runs a script is %s', (body, runsScripts) => {
  expect(codeOf({ 'j.mjs': a(body), 'm.mjs': 'query()' }).runsScripts('a')).toBe(runsScripts);
});

describe('The code of a checkpoint has not changed with', () => {
  it.each<[string, string | Files]>([
    ['comments, layout and quotes', a(`«return {a:"x",b}|// why\nreturn { 'a': 'x', b: b, };;»`)],
    ['a spread of other members or of nothing', `const s = { n: 1«|, ...(ci ? { m: 1 } : null)» }; ${a('s.n')}`],
    [
      'an override that keeps the member',
      `const b = { db: { n: 1 } }, s = { ...b«|, db: { ...b.db, m: 1 }» }; ${a('s.db.n')}`,
    ],
    [
      'another member of exports with two names',
      { 'j.mjs': `import s from './s.cjs'; ${a('s.n')}`, 's.cjs': 'module.exports = exports = { n: 1, m: «1|2» }' },
    ],
    ['another checkpoint', `${a('return 1')} «|export const b = checkpoint(() => 2);»`],
    [
      'the definition of the run',
      `${a('return 1')} export const r = defineRun((e) => e.register('a'«|, { retry: 2 }»));`,
    ],
    ['its settings', 'export const a = checkpoint(() => 1«|, { lane: "slow", version: 2 }»)'],
    [
      'its settings under another name',
      `import { checkpoint as step } from 'muster'; export const a = step(() => 1«|, { ...s, version: 2 }»)`,
    ],
    ['another variable beside one with a default', `const { m = 1, n«|, k = 2» } = process.env; ${a('return m + n')}`],
    ['another member of a global', `«|process.env.TZ = 'UTC'; process.exitCode = 1;» ${a('f(process.env.HOME)')}`],
    ['another method that uses its object', `const s = { n: 1«|, f() { return this.n }» }; ${a('s.n')}`],
    ['an import that it does not use', `import { rm«|, cp» } from '«fs|node:fs»'; ${a('rm()')}`],
    [
      'a variable that has the name of one of its own',
      `«|const args = 1, x = 1, y = 1, z = 1, e = 1, l = 1, m = 1;» ${a('l: for (const [x] of args) { try { y(z.m) } catch (e) { break l } function y() { e2(x) } } if (1) { var z }')}`,
    ],
    ['the name of one of two parameters that had the same', a('l.map((«x|row») => «x|row».id); m.map((x) => x.n)')],
    ['the name of the variable of one loop', a('for (const t of l) f(t); for (const «t|index» of m) f(«t|index»)')],
    ['the name of a variable that hid another', `const n = 1; ${a('f(n); { const «n|m» = 2; f(«n|m») }')}`],
    [
      'the types of a class and of `this`',
      {
        'j.ts': `abstract class M { n«|?»: N; «|abstract g(): void; abstract k: K; f(x: 1): void;» f(«|this: M, »x) {} } ${a('M')}`,
      },
    ],
    ['another member', `const s = { n: 1«|, m: 2» }; «|s.k = 3;» ${a('const { n } = s; return s.n')}`],
    [
      'a move to another file',
      { 'j.mjs': `«const n = 1|import { n } from './s.mjs'»; ${a('n')}`, 's.mjs': 'export const n = 1' },
    ],
    [
      'another export of a file',
      { 'j.mjs': `import * as m from './m.mjs'; ${a('m.x')}`, 'm.mjs': 'export const x = 1, y = «1|2»' },
    ],
    ['a package', { 'j.mjs': `import { f } from 'p'; ${a('f()')}`, 'node_modules/p.js': 'export const f = «1|2»' }],
    [
      'a program in the same file',
      `const n = 1; ${a('n')} if (main) { engine.register('a', n); «|engine.register('b');» }`,
    ],
    [
      'types',
      {
        'j.ts':
          '«|interface A { n: number } import type { B } from "./b.ts";» export const a = checkpoint«|<A>»((x«|?: A»)«|: void» => x«|!».n «|as B»)',
      },
    ],
    [
      'another checkpoint in TypeScript',
      { 'j.ts': `${a('const n: number = 1')} export const b = checkpoint((x: «string|number») => «1|2»)` },
    ],
    ['brackets that change nothing', a('return «w && (x && (y && z))|w && x && y && z»')],
    [
      'other work of a file from which it takes something',
      { 'j.mjs': a(`const { f } = await import('./m.mjs')`), 'm.mjs': 'export let f; g(«1|2»)' },
    ],
    ['a pattern in the place of a member', `const s = load(), «n = s.x|{ x: n } = s»; ${a('n')}`],
    ['a member beside an instance', `const s = { u: new URL(base) }; s.n = «1|2»; ${a('s.u.href')}`],
    [
      'a member that its method does not use',
      `const s = { n: 1, f() { this.n }«|, g() {}» }; «|s.m = 1;» ${a('s.f()')}`,
    ],
    [
      'another checkpoint beside one whose callback uses `this`',
      { 'j.cjs': 'module.exports = { a: checkpoint(() => db.where(function () { g(this) }))«|, b: checkpoint(f)» }' },
    ],
    [
      'another export beside a compiled async function',
      {
        'j.js': `const h = require('./h.js'); exports.a = checkpoint(() => (0, h.f)())`,
        'h.js': 'exports.__esModule = true; exports.f = f; function f() { return __awaiter(this, g) } «|exports.n = 1»',
      },
    ],
    [
      'a member that its pattern does not take',
      `const s = { d: { x: 1 }«|, m: 2» }; ${a('const { d: { x }, n = 1 } = s')}`,
    ],
    ['another variable of a pattern', `const { d: [x«|, y»]«|, m» } = load(); ${a('x')}`],
    [
      'the name of the variable of a loop that fills a list',
      `const l = []; for (const «x|t» of m) l.push(«x|t»); ${a('l')}`,
    ],
    [
      'a variable of a block that hides a constant',
      `const l = [1]; ${a('l')} «|if (main) { const l = []; l.push(2) }»`,
    ],
    [
      'other work under the same condition',
      `const s = {}; if (c) «s.n = 1|{ s.n = 1; s.m = 2 } else f()»; ${a('s.n')}`,
    ],
    ['other work in the same loop', `const l = []; for (const x of m) { l.push(x); «|for (;;) break» } ${a('l')}`],
    [
      'another member of an object from a block',
      `let s; try { const k = f(); s = { n: k«|, m: 2» } } catch { «|g()» } ${a('s.n')}`,
    ],
    [
      'a copy of its list that is reversed',
      `const l = [1]; «|const m = [...l].reverse(), k = l.slice().sort();» ${a('l')}`,
    ],
    ['a copy of its object that gets more', `const s = { n: 1 }; «|const t = Object.assign({ ...s }, u);» ${a('s.n')}`],
    [
      'a spread under a condition that gives other members',
      `const s = { n: 1«|, ...(c && { m: 2 }), ...(d ? { k: 3 } : {})» }; ${a('s.n')}`,
    ],
    ['another member of one of two objects', `const s = c ? { n: 1«|, m: 1» } : { n: 2 }; ${a('s.n')}`],
    [
      'another loop whose variable has the same name',
      `const l = []; if (c) { for (const x of m) l.push(x); «|for (const x of k) f(x)» } ${a('l')}`,
    ],
    [
      'another export beside a constructor that passes `this` on',
      {
        'j.cjs': `const { M } = require('./m.cjs'); exports.a = checkpoint(() => new M())`,
        'm.cjs': 'exports.M = function () { f(this) }; «|exports.n = 1»',
      },
    ],
    [
      'a sorted answer of its client',
      `const api = make(); «|const l = (await api.get('x')).sort();» ${a('api.post()')}`,
    ],
    ['freezing a list', `const l = «[1]|Object.freeze([1])»; ${a('l.join()')}`],
    [
      'a move of an instance to CommonJS',
      {
        'j.mjs': `«const p = new Pool()|import p from './p.cjs'»; ${a('p.query()')}`,
        'p.cjs': 'module.exports = new Pool()',
      },
    ],
    [
      'the exports of a package',
      { 'j.mjs': `export * from './s.mjs'; «|export * from 'muster/engine/jobs'»`, 's.mjs': a('') },
    ],
    ['another member of a frozen object', `const s = Object.freeze({ n: 1«|, m: 2» }); ${a('s.n')}`],
    [
      'the names that a bundler gives',
      `import { checkpoint«| as checkpoint2» } from 'muster'; import { rm«| as rm2» } from 'fs'; export const a = checkpoint«|2»((x«|2») => rm«|2»(x«|2»), { lane: '«x|y»' })`,
    ],
    [
      'other exports of files that compiled TypeScript imports and exports',
      {
        'j.js': `var s = require('./s.js'); Object.defineProperty(exports, 'a', { get: function () { return s.a } }); «|exports.b = s.b»`,
        's.js': `const h = __importStar(require('./h.js')), d = __importDefault(require('./h.js')); exports.a = checkpoint(() => h.n + d.default)`,
        'h.js': 'exports.n = 1; exports.default = 1; «|exports.m = 2»',
      },
    ],
    [
      'another checkpoint in CommonJS',
      { 'j.cjs': 'const a = checkpoint(() => 1)«|, b = checkpoint(() => 2)»; module.exports = { a«|, b» }' },
    ],
    [
      'another checkpoint in compiled TypeScript',
      {
        'j.js':
          'exports.a = «|exports.b = »void 0; exports.a = (0, j.checkpoint)(() => 1«|, {}»); «|exports.b = (0, j.checkpoint)(() => 2)»',
      },
    ],
  ])('%s', (_, files) => {
    const [before, after] = hashesOf(files);
    expect([typeof before, after]).toEqual(['string', before]);
  });
});

it('Modules that export each other are followed once', () => {
  expect(hashOf({ 'j.mjs': `export * from './k.mjs'`, 'k.mjs': `export * from './j.mjs'` })).toBeUndefined();
});

// If this fails, every completed checkpoint of every user would be undone.
it('The hash of a checkpoint stays what runs have stored', () => {
  const body = `class A extends B { static #n = 1n; get x() { return /a/u } }
    for await (const { k = 0, ...r } of args?.[0] ?? []) switch (k) { case null: throw new A(\`\${k}\`, ...r); default: k ||= !1 }
    try { await (function* () { yield* [, 1] })() } catch { do ctx.n++; while (false) } finally { import.meta.url }`;
  expect(hashOf({ 'j.mjs': a(body) })).toMatchInlineSnapshot(`"A1dwMOErmyqLFWvW"`);
  expect(hashOf({ 'j.ts': a(body) })).toBe(hashOf({ 'j.mjs': a(body) }));
});
