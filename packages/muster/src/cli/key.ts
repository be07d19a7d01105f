import { badUsage, choice, needed, option } from '@muster/base/cli';
import { formatRoleKey } from '@muster/rexi';
import { command } from './command.ts';
import { clusterSecret, secretFlag } from './looking.ts';

const leastSecret = 16;

export const key = command({
  says: 'prints the key of a role, for people who should not have the secret',
  about:
    "prints the key of a role. An observer's key can only look; an operator's can also kill, drain, reload and set log levels. Neither can start jobs. Keep the key in a file of mode 0600.",
  forms: { '(umask 077; muster key --role observer --secret FILE > observer.key)': '' },
  flags: { role: option('ROLE', 'observer or operator', choice(['observer', 'operator'])), ...secretFlag },
  run(args, terminal) {
    const role = needed(args, 'role');
    const secret = Buffer.from(clusterSecret(needed(args, 'secret')).trim());
    if (secret.length < leastSecret) {
      throw badUsage(`--secret: the cluster secret must have at least ${leastSecret} bytes; it has ${secret.length}.`);
    }
    terminal.out(`${formatRoleKey(secret, role)}\n`);
    return 0;
  },
});
