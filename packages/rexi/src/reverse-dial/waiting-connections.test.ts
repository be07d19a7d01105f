import { describe, expect, it } from 'vitest';
import { WaitingConnections } from './waiting-connections.ts';

/** Connections that write down what they are told. */
function setup() {
  const heard: string[] = [];
  const all = new WaitingConnections<{ readonly name: string; ask(): void; drop(): void }>();
  const connection = (name: string) => ({
    name,
    ask: () => void heard.push(`ask ${name}`),
    drop: () => void heard.push(`drop ${name}`),
  });
  const want = (who: string) => all.want('a', ({ name }) => void heard.push(`${who} has ${name}`));
  return { all, connection, heard, want };
}

describe('The connections that wait for a service', () => {
  it('are asked before they are used, the newest first', () => {
    const { all, connection, heard, want } = setup();
    const [old, recent] = [connection('old'), connection('recent')];
    all.add('a', old);
    all.add('a', recent);
    want('coordinator');
    expect(heard).toEqual(['ask recent']);
    all.answered('a', recent);
    expect(heard).toEqual(['ask recent', 'coordinator has recent']);
    expect(all.has('a')).toBe(true);
  });

  it('replace one that does not answer as soon as another one arrives', () => {
    const { all, connection, heard, want } = setup();
    all.add('a', connection('cut'));
    want('coordinator');
    const recent = connection('recent');
    all.add('a', recent);
    all.answered('a', recent);
    expect(heard).toEqual(['ask cut', 'ask recent', 'coordinator has recent']);
  });

  it('serve coordinator and guardian in the order in which these have asked', () => {
    const { all, connection, heard, want } = setup();
    want('coordinator');
    want('guardian');
    for (const name of ['first', 'second']) {
      const one = connection(name);
      all.add('a', one);
      all.answered('a', one);
    }
    expect(heard).toEqual(['ask first', 'coordinator has first', 'ask second', 'guardian has second']);
  });

  it('are closed if nobody needs them any more when they answer', () => {
    const { all, connection, heard, want } = setup();
    const forget = want('coordinator');
    const late = connection('late');
    all.add('a', late);
    forget();
    all.answered('a', late);
    expect(heard).toEqual(['ask late', 'drop late']);
  });

  it('are at most 8 for each node: the oldest is closed', () => {
    const { all, connection, heard } = setup();
    for (let i = 0; i < 10; i += 1) all.add('a', connection(String(i)));
    all.add('b', connection('other'));
    expect(heard).toEqual(['drop 0', 'drop 1']);
  });

  it('are not used after their end', () => {
    const { all, connection, heard, want } = setup();
    const ended = connection('ended');
    all.add('a', ended);
    all.remove('a', ended);
    want('coordinator');
    expect([heard, all.has('a')]).toEqual([[], false]);
  });
});
