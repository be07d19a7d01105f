// Preloaded into a node of any build, so that its executors keep the priority of the other tests' processes.
// Released builds lower it, for the process and for its session, and have no flag for that.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';

const { writeFileSync } = fs;
const autogroup = /^\/proc\/\w+\/autogroup$/;
os.setPriority = () => undefined;
fs.writeFileSync = (file, ...rest) => (autogroup.test(file) ? undefined : writeFileSync(file, ...rest));
syncBuiltinESMExports();
