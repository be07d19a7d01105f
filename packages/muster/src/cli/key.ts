import { badUsage, badValue } from '@muster/base/cli';
import { formatRoleKey } from '@muster/rexi';
import type { OperatingRole } from '@muster/coordinator';
import { read } from './arguments.ts';
import type { Command } from './command.ts';
import { clusterSecret } from './looking.ts';

const leastSecret = 16;

export const key: Command = {
  says: 'prints the key of a role, for people who should not have the secret',
  usage: `muster key: prints the key of a role. An observer's key can only look; an operator's can also kill, drain, reload and set log
levels. Neither can start jobs. Keep the key in a file of mode 0600.

  (umask 077; muster key --role observer --secret FILE > observer.key)

  --role ROLE          observer or operator
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --help`,
  // oxlint-disable-next-line require-await -- all commands are asynchronous
  async run(argv, terminal) {
    const args = read(argv, { role: 'text', secret: 'text', help: 'switch' });
    const role = args.need('role');
    if (!isRole(role)) throw badValue('role', role, 'it must be observer or operator');
    const secret = Buffer.from(clusterSecret(args.need('secret')).trim());
    if (secret.length < leastSecret) {
      throw badUsage(`--secret: the cluster secret must have at least ${leastSecret} bytes; it has ${secret.length}.`);
    }
    terminal.out(`${formatRoleKey(secret, role)}\n`);
    return 0;
  },
};

function isRole(role: string): role is OperatingRole {
  return role === 'observer' || role === 'operator';
}
