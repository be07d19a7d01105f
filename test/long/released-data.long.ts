import { testStoredData } from '../harness/stored/parts.ts';

testStoredData('inner');
