import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import { longestActorKey, readAddress } from './address.ts';
import { readExit } from '../define/commands.ts';

const codec = new ValueCodec();

it.each(['\ufeffcity', `\ufeff${'x'.repeat(longestActorKey - 3)}`, '__proto__'])(
  'An actor may have the key %#',
  (key) => {
    expect(readAddress(codec.pack({ actor: key }), 'kind.handler')).toEqual({ key });
    const exit = { kind: key, key, reason: key, cause: key };
    expect(readExit(codec.pack(exit))).toEqual(exit);
  },
);
