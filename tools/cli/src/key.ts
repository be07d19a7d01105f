import { serviceEnvironment } from '@muster/base';
import { choice, needed, option } from '@muster/base/cli';
import { formatRoleKey, Keyring } from '@muster/rexi';
import { command } from './command.ts';
import { clusterSecret, secretFlag } from './looking.ts';

/** `muster key`: prints the key of the role `observer` or `operator`. */
export const key = command({
  says: 'prints the key of a role, for people who should not have the secret',
  about:
    "prints the key of a role. An observer's key can only look; an operator's can also kill, drain, reload and set log levels. Neither can start jobs. Keep the key in a file of mode 0600.",
  forms: { '(umask 077; muster key --role observer --secret FILE > observer.key)': '' },
  flags: { role: option('ROLE', 'observer or operator', choice(['observer', 'operator'])), ...secretFlag },
  run(args, terminal) {
    const role = needed(args, 'role');
    const file = args.secret ?? (serviceEnvironment()['MUSTER_SECRET_FILE'] || needed(args, 'secret'));
    const { all } = Keyring.of({ secret: clusterSecret(file) });
    terminal.out(`${all.map((secret) => formatRoleKey(secret, role)).join('\nalso: ')}\n`);
    return 0;
  },
});
