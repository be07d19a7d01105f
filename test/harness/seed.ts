// Set up before each file of unit tests.
import fc from 'fast-check';

// Elsewhere properties get new cases each time. In CI, a rare old bug would fail a change that has nothing to do with it.
if (process.env['CI']) fc.configureGlobal({ seed: 1 });
