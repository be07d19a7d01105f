// The jobs module that reads the user's file. It gets the table from the environment, since a declaration takes no arguments.
import { declareTables } from 'muster/sql';

export const tables = declareTables({ files: { data: JSON.parse(process.env['DEMO_TABLE'] ?? '[]') as string } });
