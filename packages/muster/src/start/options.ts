// The options of `Cluster.start`, and their validation rules.
import { anInteger, aSwitch, isObject } from '@muster/base';
import type { Rules } from '@muster/base';
import type { SharedOptions } from '../managed/options.ts';
import { sharedRules } from '../managed/options.ts';

/** Options of `Cluster.start`. */
export interface StartOptions extends SharedOptions {
  /**
   * The PostgreSQL in which queues, actors and workflows keep their state, so that the service can have several copies. The key of page tokens
   * is there too. It needs the package `pg`.
   * Different services in one database each need their own `schema`. Default: none, and state is in `dataDir`.
   * @example
   * database: process.env.DATABASE_URL
   */
  readonly database?:
    | string
    | {
        /** Such as `postgres://user@host/database`. */
        readonly url: string;
        /** Default `muster`. */
        readonly schema?: string;
        /** Turns TLS on. Certificates and key are texts in PEM format. */
        readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>>>;
      }
    | undefined;
  /**
   * The folder for state, for the key of page tokens, and for what jobs write to `ctx.dataDir`. It is made when it is needed, and Git ignores it. Queues and durable
   * actors need the package `lmdb` there. Default: `.muster/state` beside the nearest `package.json` above the jobs module. One in a build
   * folder of a project, such as `dist`, `.next` or `.output`, does not count. With `NODE_ENV=production`, the default is used only if it
   * exists. Under a test runner, it is a temporary folder that lasts as long as the process.
   */
  readonly dataDir?: string | URL | undefined;
  /** For tests: state begins empty and ends with the cluster, whatever `database` and `dataDir` say. Default: false. */
  readonly temporary?: boolean | undefined;
  /** An error of a job keeps its HTTP `status`, so that your web framework answers with it. Default: true. */
  readonly httpErrors?: boolean;
  /** The working directory of jobs. Default: that of this process. */
  readonly directory?: string | URL;
  /**
   * Options of Node for the processes that run jobs. Default: the preloads, loaders, conditions and flags for source maps and TypeScript of
   * this process. A list replaces those, also the ones in `NODE_OPTIONS`. A preload that listens gets a free port of loopback there.
   *
   * The default also has the options on the command line that only allow more: `--max-old-space-size` and `--stack-size` above their
   * defaults (at most half of the container's memory, and 7,000 KiB),
   * `--expose-gc`, `--openssl-legacy-provider`, and `--experimental-` with `addon-modules`, `eventsource`, `import-meta-resolve`,
   * `shadow-realm`, `sqlite`, `vm-modules`, `wasi-unstable-preview1`, `wasm-modules` or `websocket`. A job's `limits.heap` wins.
   * @example
   * execArgv: ['--import', './tracer.mjs']
   */
  readonly execArgv?: readonly string[];
  /** The most processes for jobs. Default: as many as memory allows, at most 64, and four for each processor while jobs only wait. */
  readonly executors?: number;
  /** Idle processes that are kept ready. Default 1. */
  readonly spares?: number;
}

export const startRules: Rules<StartOptions> = {
  ...sharedRules,
  database: {
    holds: (given) => typeof given === 'string' || isObject(given),
    is: 'an address such as postgres://user@127.0.0.1:5432/database, or { url, schema }',
  },
  temporary: aSwitch,
  httpErrors: aSwitch,
  executors: anInteger(1),
  spares: anInteger(0),
  objectBudget: anInteger(1),
};
