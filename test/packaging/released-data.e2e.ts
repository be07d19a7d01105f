import { testStoredData } from '../harness/stored/parts.ts';

// The earlier releases: test/long/released-data.long.ts.
testStoredData('last');
