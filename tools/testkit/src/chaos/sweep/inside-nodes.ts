// Lets a chaos sweep treat the node inside a service (`Cluster.start`) like a node that its lab has started.
// `inside-main.ts` runs in the service, and reports to this file over a unix socket.
import type { Message } from '@muster/rexi';
import type { ChildProcess } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { NodeProcess, type Line } from '../lab/node-process.ts';
import type { ServiceProcess } from '../lab/service-process.ts';
import { eachLine } from '../process/child.ts';
import type { TapOptions } from './inside-main.ts';
import type { Probe } from './probe.ts';
import type { Traffic } from './traffic.ts';

const main = new URL('./inside-main.js', import.meta.url);

type Told = Line | { pid: number; copy?: string } | { incarnation: string; message?: Message } | { objects?: unknown };

export class InsideNodes {
  /** The module that a service requires. */
  readonly file: string;
  readonly #lab: ChaosLab;
  readonly #traffic: Traffic;
  readonly #copies: readonly ServiceProcess[];
  readonly #server: Server = createServer((socket) => this.#accept(socket));

  constructor(lab: ChaosLab, traffic: Traffic, copies: readonly ServiceProcess[], probe: Probe) {
    const options: TapOptions = { socket: join(lab.dir, 'tap'), temporary: lab.temporary, preload: probe.flag };
    this.#lab = lab;
    this.#traffic = traffic;
    this.#copies = copies;
    this.#server.listen(options.socket);
    this.file = join(lab.dir, 'tap.cjs');
    const code = `(await import(${JSON.stringify(main)})).openTap(${JSON.stringify(options)})`;
    // The command of a service may replace NODE_OPTIONS.
    writeFileSync(this.file, `require(${JSON.stringify(probe.file)}); module.exports = async () => ${code};`);
  }

  /** The nodes of this copy that have not ended, including those that are still starting. */
  of(copy: ServiceProcess | undefined): NodeProcess[] {
    return this.#lab.agents.filter(({ service, ending }) => service === copy?.pid && ending === undefined);
  }

  close(): void {
    this.#server.close();
  }

  #accept(socket: Socket): void {
    const send = (order: unknown): void => void socket.write(`${JSON.stringify(order)}\n`);
    const kill = (signal: string): void => (signal === 'SIGHUP' ? send('reload') : undefined);
    const child = Object.assign(new EventEmitter(), { pid: 0, connected: true, send, kill });
    const end = (): boolean => child.emit('exit', 0, null);
    let node: NodeProcess;
    const heard = (told: Told): void => {
      if ('event' in told) {
        node.history.push(told);
        if (told.event === 'closed') end();
      } else if ('incarnation' in told) this.#traffic.ask({ ...told, node: node.id }, () => send('pass'));
      else if ('pid' in told) {
        child.pid = told.pid;
        node = this.#add(child as unknown as ChildProcess, Number(told.copy ?? 0));
        send('pass');
      } else child.emit('message', told);
    };
    socket.setEncoding('utf8').on(
      'data',
      eachLine((line) => heard(JSON.parse(line) as Told)),
    );
    socket.on('error', () => undefined).on('close', end);
  }

  #add(child: ChildProcess, copy: number): NodeProcess {
    const { nodes, agents, env } = this.#lab;
    let id = `n${copy + 1}`;
    // A service may have several clusters.
    while (this.of(this.#copies[copy]).some((other) => other.id === id)) id += '+';
    const node = new NodeProcess({ id, env, jobs: '', secretFile: '', dataDir: '' }, () => child);
    nodes.set(id, node);
    agents.push(node);
    return Object.assign(node, { service: this.#copies[copy]?.pid });
  }
}
