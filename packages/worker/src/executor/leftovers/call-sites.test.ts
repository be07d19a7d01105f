import { expect, it } from 'vitest';
import { folderOf } from './call-sites.ts';

it.each([
  ['app/node_modules/muster/lib/', 'shared/executor.js'],
  ['usr/src/my app/node_modules/muster/lib/', 'shared/executor.js'],
])("Muster's own frames are those in %s", (folder, file) => {
  expect(folderOf(encodeURI(`file:///${folder}${file}`))).toBe(folder);
});
