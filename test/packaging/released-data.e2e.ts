import { testStoredData } from '../harness/stored/parts.ts';

// The releases in between: test/long/released-data.long.ts.
testStoredData('outer');
