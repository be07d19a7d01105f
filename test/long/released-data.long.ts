import { testStoredData } from '../harness/stored/parts.ts';

testStoredData('earlier');
