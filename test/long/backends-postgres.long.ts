import { describe } from 'vitest';
import { commonFaults } from '../../packages/backends/src/testing/common-faults.ts';
import { lacksPgBouncer } from '../../packages/store/src/testing/postgres.ts';
import { postgresKind } from '../harness/postgres-subjects.ts';

describe.skipIf(lacksPgBouncer())('Behind PgBouncer, a connector and a log', () => {
  commonFaults(postgresKind(true));
});
