import { expect, it } from 'vitest';
import { folderOf } from './places.ts';

it.each([
  ['app/node_modules/muster/lib/', 'worker/shared/serve.js'],
  ['usr/src/my app/node_modules/muster/lib/', 'worker/shared/serve.js'],
  ['src/muster/packages/worker/', 'dist/shared/serve.js'],
])("Muster's own frames are those in %s", (folder, file) => {
  expect(folderOf(encodeURI(`file:///${folder}${file}`))).toBe(folder);
});
