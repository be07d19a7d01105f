// @ts-check
import { Tinypool } from 'tinypool';
import { underLoad } from '../harness/ordinary-loads.mjs';

/** A service with a pool of processes. Its values travel as structured clones, since JSON has no bytes. @param {{ load: string }} options */
export function pool({ load }) {
  const filename = new URL('../jobs/ordinary.mjs', import.meta.url).href;
  const workers = new Tinypool({ filename, runtime: 'child_process', serialization: 'advanced' });
  return underLoad(
    load,
    (name, args) => workers.run(args, { name }),
    () => workers.destroy(),
  );
}
