// Two modules have a whole program as a text. Their sources are empty, and the build fills them.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { inAscii } from './ascii.mjs';
import { root } from './entries.mjs';

async function minified(input, format, options) {
  const bundler = await rolldown({ input: join(root, input), transform: { target: 'es2022' }, ...options });
  const { output } = await bundler.generate({ format, minify: true, codeSplitting: false });
  return output[0].code;
}

/** A service keeps this text, so it can start a guardian wherever it was bundled to, and whatever has become of its files. */
async function guardian() {
  const code = await minified('packages/coordinator/src/guardian/main.ts', 'cjs', {
    platform: 'node',
    // Native parts of other packages, which do without.
    external: ['bufferutil', 'utf-8-validate', 'msgpackr-extract'],
    resolve: {
      conditionNames: ['@muster/source', 'node', 'import'],
      alias: { '#chance': join(root, 'packages/rexi/src/failpoint/off.ts') },
    },
    treeshake: { moduleSideEffects: (id) => (id.endsWith('index.ts') ? false : undefined) },
  });
  // A function of `require`: code that is run as a text has none.
  return `(function (require) {${inAscii(code)}\n})`;
}

/** With these texts, the dashboard's server needs no files beside its own. */
async function page() {
  const script = await minified('tools/dashboard/page/main.tsx', 'es', {
    platform: 'browser',
    resolve: { conditionNames: ['@muster/source', 'browser', 'import'] },
  });
  const css = readFileSync(join(root, 'tools/dashboard/page/style.css'), 'utf8');
  return { script, style: css.replaceAll(/\/\*[^]*?\*\/|\n\s*/g, '') };
}

/** The bundler's plugin that fills them. */
export function embeddedTexts() {
  const texts = {
    [join(root, 'packages/coordinator/src/guardian/program.ts')]: guardian(),
    [join(root, 'tools/dashboard/src/page.ts')]: page(),
  };
  return {
    name: 'embedded',
    load: {
      filter: { id: /(program|page)\.ts$/ },
      handler: async (id) => (id in texts ? `export default ${JSON.stringify(await texts[id])};\n` : null),
    },
  };
}
