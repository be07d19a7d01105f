// @ts-check
import { declareTables } from 'muster/sql';

export const tables = declareTables({ files: { sales: 'sales' } });
