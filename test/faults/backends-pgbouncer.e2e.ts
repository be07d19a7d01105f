import { describe } from 'vitest';
import { commonFaults } from '../../libs/backends/test/common-faults.ts';
import { lacksPgBouncer } from '@muster/rigs/postgres';
import { postgresKind } from '../harness/postgres-subjects.ts';

describe.skipIf(lacksPgBouncer())('Behind PgBouncer, a connector and a log', () => {
  commonFaults(postgresKind(true));
});
