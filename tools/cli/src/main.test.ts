import { expect, it } from 'vitest';
import type { Terminal } from './command.ts';
import { commands, main } from './main.ts';

async function muster(line: string, columns?: number): Promise<string> {
  let said = '';
  const out = (text: string): void => void (said += text);
  await main(line.split(' '), { out, err: out, columns } as Terminal, String);
  return said;
}

it.each([50, 80])('Each help fits a terminal of %i columns, and loses no word there', async (columns) => {
  for (const line of ['--help', ...Object.keys(commands).map((name) => `${name} --help`)]) {
    const help = await muster(line, columns);
    expect(help.split('\n').filter(({ length }) => length > columns)).toEqual([]);
    expect(help.split(/\s+/)).toEqual((await muster(line)).split(/\s+/));
  }
});

it('Each command that takes nodes also takes certificates', async () => {
  const takers = async (flags: string): Promise<string[]> => {
    // The parser names the first flag that it does not know.
    const said = await Promise.all(Object.keys(commands).map((name) => muster(`${name} ${flags} --last`)));
    return Object.keys(commands).filter((_, at) => said[at]?.includes("'--last'"));
  };
  expect(await takers('--nodes a')).toContain('batches');
  expect(await takers('--tls-ca a --tls-cert b --tls-key c --tls-pin d')).toEqual(await takers('--nodes a'));
});

it.each([
  ['actors', 'An action is missing. Actions: list, show'],
  ['actors move a', 'Write it as: muster actors move FROM... TO'],
  ['actors import a --nodes b', '--nodes is an option of list, show, failed, repeat, discard, export'],
  ['batches a --partition b', '--partition is an option of aside, retry'],
  ['runs cancel a b', 'Write it as: muster runs cancel NAME'],
])('muster %s is refused with what the verb takes', async (line, says) => {
  expect(await muster(line)).toContain(says);
});
