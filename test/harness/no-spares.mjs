// Loaded in front of a program and of all that it starts: local nodes keep no executors ready.
if (process.argv[1]?.endsWith('/local/node-main.js')) process.argv.push('--spares', '0');
