import type { Rules } from '@muster/base';
import { checkOptions, ClusterError, systemClock } from '@muster/base';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ListedNodes, NodeSource } from './node-source.ts';
import { anInterval, defaultInterval, pollingSource } from './node-source.ts';

/** Options of `nodesFromFile`. */
export interface FileSourceOptions {
  /** Interval between two reads of the file in ms. Default: 5000. */
  readonly every?: number;
}

const rules: Rules<FileSourceOptions> = { every: anInterval };

/**
 * Reads the list of nodes from a file that another program updates. Each line contains one node, with spaces between
 * its addresses and comments after `#`. Or the file is a JSON array like the option `nodes`. It is read repeatedly
 * instead of watched, because Kubernetes replaces it by changing symbolic links.
 *
 *     connect({ nodes: nodesFromFile('/etc/muster/nodes'), secret });
 *
 * @throws ClusterError `bad_options`
 */
export function nodesFromFile(path: string, options: FileSourceOptions = {}): NodeSource {
  if (typeof path !== 'string' || path === '')
    throw new ClusterError('bad_options', 'nodesFromFile needs the path of a file with one node per line.');
  checkOptions(options, rules, { of: 'nodesFromFile' });
  // The process may change its directory.
  const file = resolve(path);
  return pollingSource(() => read(file), options.every ?? defaultInterval, systemClock);
}

async function read(path: string): Promise<ListedNodes> {
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    const why = (error as Error).message;
    throw new ClusterError('unreachable', `The list of nodes in ${path} cannot be read: ${why}.`, { cause: error });
  }
  const nodes = text.trimStart().startsWith('[') ? parsed(text, path) : linesOf(text);
  if (nodes.length === 0) throw new ClusterError('unreachable', `The list of nodes in ${path} is empty.`);
  return nodes;
}

/** While the file is being written, it may be incomplete. */
function parsed(text: string, path: string): ListedNodes {
  try {
    return JSON.parse(text) as ListedNodes;
  } catch (error) {
    const why = (error as Error).message;
    throw new ClusterError('bad_options', `The list of nodes in ${path} is not valid JSON: ${why}.`, { cause: error });
  }
}

function linesOf(text: string): ListedNodes {
  const lines = text.split('\n').map((line) => line.replace(/#.*/, '').trim());
  return lines.filter((line) => line !== '').map((line) => line.split(/\s+/));
}
