// Joins a module with everything that it imports into one text, and writes a module whose default export is that text. A process that keeps the
// text can start the program later, wherever it was bundled to and whatever has become of its files. The package's build calls this in the package's
// directory, behind bundle.mjs.
//
//   node ../../scripts/program.mjs MODULE TO
import { writeFileSync } from 'node:fs';
import { rolldown } from 'rolldown';
import { inAscii } from './ascii.mjs';

const [module, to] = process.argv.slice(2);
const bundle = await rolldown({
  input: `src/${module}.ts`,
  platform: 'node',
  // Native parts of other packages, which do without.
  external: ['bufferutil', 'utf-8-validate', 'msgpackr-extract'],
  transform: { target: 'es2022' },
});
const { output } = await bundle.generate({ format: 'cjs', minify: true, codeSplitting: false });
// A function of `require`: what is run as text has none.
const text = `(function (require) {${inAscii(output[0].code)}\n})`;
writeFileSync(`dist/${to}.js`, `export default ${JSON.stringify(text)};\n`);
