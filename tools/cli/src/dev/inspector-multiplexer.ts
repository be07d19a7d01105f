/**
 * Shows many executors to a debugger as one process that never ends. Each executor gets all settings, such as breakpoints, before it loads the
 * jobs. Ids of scripts, objects and frames get the number of their executor; equal scripts share the id of the first. If several executors are
 * paused, the debugger sees one after the other.
 */
import type { Clock, Timer } from '@muster/base';

type Fields = Record<string, unknown>;

/** A request, an answer or an event of the inspector's protocol. */
export interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: Fields;
  readonly result?: Fields;
  readonly error?: object;
}

interface Request extends Message {
  readonly method: string;
}

/** A command for an executor. `begin`: it may load the jobs. `detach`: the debugger has left. */
export type ExecutorCommand = Request | 'begin' | 'detach';

interface Executor {
  readonly number: number;
  readonly send: (order: ExecutorCommand) => void;
  readonly asked: Map<number, (answer: Message) => void>;
  /** By the executor's own ids. */
  readonly scripts: Map<string, Script>;
}

interface Script {
  /** The id that the debugger knows. */
  readonly id: string;
  readonly url: unknown;
  readonly hash: unknown;
}

interface Setting {
  readonly request: Request;
  /** The first answer counts. */
  readonly reply: (answer: Message) => void;
}

const isSetting = /\.(?:enable|disable|removeBreakpoint|set(?!ReturnValue)\w+)$/;
const isStep = /^Debugger\.(?:step\w+|continueToLocation|restartFrame)$/;
/** Threads of Muster are not to be debugged, and the end of an executor is not that of the program. */
const isHidden = /^(?:NodeWorker|NodeRuntime|Target)\.|^Runtime\.executionContexts?(?:Destroyed|Cleared)$/;
const idField = /^(?:scriptId|callFrameId|objectId|\w+ObjectId)$/;
const ended: Message = { error: { code: -32_000, message: 'That executor has ended.' } };

/** Milliseconds for which other paused executors stay hidden while a step is under way. */
const stepMs = 1_000;

/** Multiplexes the inspectors of all executors into one debugger target. */
export class InspectorMultiplexer {
  readonly #clock: Clock;
  readonly #executors: Map<number, Executor> = new Map();
  /** Their events `Debugger.paused`, oldest first. */
  readonly #paused: Map<Executor, Message> = new Map();
  /** The last script of each URL that the debugger was told of. */
  readonly #announced: Map<unknown, Script> = new Map();
  #settings: Setting[] = [];
  #client: ((message: Message) => void) | undefined;
  #shown: Executor | undefined;
  #step: { readonly of: Executor; readonly timer: Timer } | undefined;
  #hasContext = false;
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A new debugger replaces the previous one. Undefined: there is none. */
  attach(client: ((message: Message) => void) | undefined): void {
    this.#client = client;
    this.#settings = [];
    this.#paused.clear();
    this.#announced.clear();
    this.#endStep();
    this.#shown = undefined;
    this.#hasContext = false;
    for (const { send } of this.#executors.values()) send('detach');
  }

  /** Handles a request of the debugger. */
  async request({ id = 0, method = '', params = {} }: Message): Promise<void> {
    const client = this.#client;
    const { result = {}, error } = await this.#answer(method, params);
    client?.(error === undefined ? { id, result } : { id, error });
  }

  /** Returns where the executor's messages go. */
  add(send: Executor['send']): { heard(message: Message): void; gone(): void } {
    const executor: Executor = { number: (this.#count += 1), send, asked: new Map(), scripts: new Map() };
    this.#executors.set(executor.number, executor);
    const applied = this.#settings.map((setting) => this.#apply(setting, [executor]));
    void Promise.all(applied).then(() => send('begin'));
    return { heard: (message) => this.#heard(executor, message), gone: () => this.#gone(executor) };
  }

  async #answer(method: string, given: Fields): Promise<Message> {
    if (isHidden.test(method) || method === 'Runtime.runIfWaitingForDebugger') return {};
    if (method === 'Debugger.disable') this.#announced.clear();
    const ids = new Map<string, string>();
    withIds(given, (id, name) => (ids.set(name, id), id));
    const all = [...this.#executors.values()];
    if (ids.size === 0 && isSetting.test(method)) return this.#set({ method, params: given });
    if (method === 'Debugger.pause') {
      await Promise.all(all.map((executor) => this.#ask(executor, { method })));
      return {};
    }
    const executor = this.#ownerOf(ids);
    if (executor === undefined) return ended;
    if (method === 'Debugger.setBreakpoint') return this.#setInAll(executor, given);
    const params = withIds(given, (id, name) => {
      return (name === 'scriptId' ? scriptIn(executor, id)?.[0] : undefined) ?? id.slice(id.indexOf(':') + 1);
    }) as Fields;
    if (isStep.test(method)) {
      this.#endStep();
      this.#step = { of: executor, timer: this.#clock.after(stepMs, () => (this.#endStep(), this.#showNext())) };
    }
    return this.#ask(executor, { method, params });
  }

  /** The executor for a request with these ids, by their fields. If several fit, it is the one that the debugger sees paused. */
  #ownerOf(ids: ReadonlyMap<string, string>): Executor | undefined {
    const numbered = (id: string): Executor | undefined => this.#executors.get(Number.parseInt(id, 10));
    for (const [name, id] of ids) if (name !== 'scriptId') return numbered(id);
    const script = ids.get('scriptId');
    const all = [...this.#executors.values(), ...(this.#shown ? [this.#shown] : [])];
    return script === undefined ? all.at(-1) : (all.findLast((one) => scriptIn(one, script)) ?? numbered(script));
  }

  /** A breakpoint in the script of one executor is meant for its file. */
  async #setInAll(executor: Executor, { location, ...rest }: Fields): Promise<Message> {
    const { scriptId, ...place } = location as Fields;
    const params = { ...rest, ...place, url: scriptIn(executor, scriptId)?.[1].url };
    const answer = await this.#set({ method: 'Debugger.setBreakpointByUrl', params });
    const [found] = (answer.result?.['locations'] ?? []) as Fields[];
    return { ...answer, result: { ...answer.result, actualLocation: { ...place, ...found, scriptId } } };
  }

  /** If there is no executor, the next one answers. */
  #set(request: Request): Promise<Message> {
    return new Promise((reply) => {
      const setting = { request, reply };
      this.#settings.push(setting);
      void this.#apply(setting, [...this.#executors.values()]);
    });
  }

  /** All executors give a breakpoint the same id. */
  async #apply({ request, reply }: Setting, executors: readonly Executor[]): Promise<void> {
    const asked = executors.map((executor) => this.#ask(executor, request));
    const answers = (await Promise.all(asked)).filter((answer) => answer !== ended);
    const [first] = answers;
    if (first === undefined) return;
    const locations = answers.flatMap(({ result }) => result?.['locations'] ?? []);
    reply(locations.length === 0 ? first : { result: { ...first.result, locations } });
  }

  #ask({ send, asked }: Executor, request: Request): Promise<Message> {
    const id = (this.#count += 1);
    return new Promise((resolve) => {
      asked.set(id, resolve);
      send({ ...request, id });
    });
  }

  #heard(executor: Executor, said: Message): void {
    if (said.method === 'Debugger.scriptParsed' && !this.#isNew(executor, said.params ?? {})) return;
    const message = withIds(said, (id, name) => {
      return (name === 'scriptId' ? executor.scripts.get(id)?.id : undefined) ?? `${executor.number}:${id}`;
    }) as Message;
    const { id, method = '' } = message;
    if (id !== undefined) {
      executor.asked.get(id)?.(message);
      executor.asked.delete(id);
    } else if (method === 'Debugger.paused') {
      this.#paused.set(executor, message);
      this.#showNext();
    } else if (method === 'Debugger.resumed') this.#resumed(executor);
    else if (method === 'Runtime.executionContextCreated') {
      if (!this.#hasContext) this.#client?.(message);
      this.#hasContext = true;
    } else if (!isHidden.test(method)) this.#client?.(message);
  }

  /** Notes a script. If VS Code hears of its URL again, it drops the source map of the earlier script, where a job may be paused. */
  #isNew({ number, scripts }: Executor, { scriptId, url, hash }: Fields): boolean {
    const last = this.#announced.get(url);
    const script = last !== undefined && last.hash === hash ? last : { id: `${number}:${String(scriptId)}`, url, hash };
    scripts.set(String(scriptId), script);
    if (url !== '') this.#announced.set(url, script);
    return script !== last;
  }

  #resumed(executor: Executor): void {
    this.#paused.delete(executor);
    if (this.#shown === executor) {
      this.#shown = undefined;
      this.#client?.({ method: 'Debugger.resumed', params: {} });
    }
    this.#showNext();
  }

  #showNext(): void {
    const [next] = this.#step === undefined ? this.#paused.keys() : [this.#step.of];
    const event = next && this.#paused.get(next);
    if (this.#shown !== undefined || event === undefined) return;
    this.#endStep();
    this.#shown = next;
    this.#client?.(event);
  }

  #endStep(): void {
    this.#step?.timer.cancel();
    this.#step = undefined;
  }

  #gone(executor: Executor): void {
    this.#executors.delete(executor.number);
    for (const answer of executor.asked.values()) answer(ended);
    this.#resumed(executor);
  }
}

/** The executor's own id of a script that the debugger knows, and that script. */
function scriptIn({ scripts }: Executor, known: unknown): [string, Script] | undefined {
  return [...scripts].findLast(([, { id }]) => id === known);
}

/** A copy with other ids. Plain values of the program stay as they are. */
function withIds(value: unknown, change: (id: string, field: string) => string): unknown {
  if (Array.isArray(value)) return value.map((item) => withIds(item, change));
  if (typeof value !== 'object' || value === null) return value;
  const changed = ([name, part]: [string, unknown]): unknown => {
    if (typeof part === 'string') return idField.test(name) ? change(part, name) : part;
    return name === 'value' && 'type' in value && !('name' in value) ? part : withIds(part, change);
  };
  return Object.fromEntries(Object.entries(value).map((entry) => [entry[0], changed(entry)]));
}
