// Set up before each file with real processes. Its services stand for those of users, and would warn of their state folder under a test runner.
delete process.env['VITEST'];
delete process.env['NODE_ENV'];
