/** What the guide promises of a run whose checkpoints follow each other, as plain lists. */

/** A checkpoint as its user has written it. */
export interface Step {
  readonly name: string;
  /** Numbers in its function, in a function that it calls, and in its arguments. */
  own: number;
  helper: number;
  args: number;
  version: number | undefined;
  retry: number;
  readonly hasResource: boolean;
  readonly hasCompensation: boolean;
}

export interface Choice {
  readonly from?: string;
  readonly backTo?: string;
  readonly pauseBefore?: string;
  readonly changed?: 'again' | 'keep' | 'refuse';
}

interface Done {
  step: Step;
  readonly hasRead: boolean;
  /** Completed checkpoints behind it, which have not seen its mark. */
  readonly outdates: Set<string>;
  /** `rows` is undefined if it has no resource. */
  readonly before: { readonly rows: readonly string[] | undefined; readonly names: readonly string[] };
}

export class Model {
  readonly steps: Step[] = [];
  readonly done: Done[] = [];
  rows: readonly string[] = [];
  names: readonly string[] = [];
  /** Where resource and document still have to go back to. */
  owedRows: readonly string[] | undefined;
  owedNames: readonly string[] | undefined;
  /** Updates of the document since it is to go back. */
  #updates: string[] = [];

  get completed(): string[] {
    return this.done.map(({ step }) => step.name);
  }

  /** Number of completed checkpoints before the first that is not simply kept. */
  staying(changed: Choice['changed']): number {
    const at = this.done.findIndex(({ step }) => this.#treatment(step, changed) !== 'keep');
    return at === -1 ? this.done.length : at;
  }

  stepOf(name: string): Step | undefined {
    return this.steps.find((step) => step.name === name);
  }

  #treatment(then: Step, changed: Choice['changed']): Choice['changed'] {
    if (!this.#hasChanged(then)) return 'keep';
    if (changed !== undefined) return changed;
    if ((this.stepOf(then.name)?.version ?? 0) > (then.version ?? Infinity)) return 'again';
    return this.#isOtherWork(then) || this.#skipsFirstVersion(then) ? 'refuse' : 'keep';
  }

  #skipsFirstVersion({ name, version }: Step): boolean {
    return version === undefined && (this.stepOf(name)?.version ?? 1) > 1;
  }

  #isOtherWork({ name, args }: Step): boolean {
    return this.stepOf(name)?.args !== args || this.done.some(({ outdates }) => outdates.has(name));
  }

  #hasChanged(then: Step): boolean {
    const now = this.stepOf(then.name);
    if (now === undefined || this.#isOtherWork(then) || this.#skipsFirstVersion(then)) return true;
    if (now.version !== undefined && then.version !== undefined) return now.version !== then.version;
    return now.own !== then.own || now.helper !== then.helper;
  }

  /** `undefined`: the execution is refused. */
  plan({
    backTo,
    from = backTo,
    pauseBefore,
    changed,
  }: Choice): { kept: number; undo: string[]; run: string[] } | undefined {
    const order = this.steps.map(({ name }) => name);
    const behind = from === undefined ? [] : backTo === undefined ? order.slice(order.indexOf(from)) : [backTo];
    const place = [...this.completed, ''].findIndex((name) => name === '' || behind.includes(name));
    const staying = this.staying(changed);
    const first = this.done[staying]?.step;
    const treatment = first === undefined || backTo !== undefined ? changed : this.#treatment(first, changed);
    if (treatment === 'refuse' && staying < place) return undefined;
    const kept = backTo === undefined ? Math.min(place, staying) : place;
    const wanted =
      backTo === undefined ? order.slice(0, pauseBefore === undefined ? undefined : order.indexOf(pauseBefore)) : [];
    const stay = this.completed.slice(0, kept);
    return { kept, undo: this.completed.slice(kept).toReversed(), run: wanted.filter((name) => !stay.includes(name)) };
  }

  /** An execution begins, and learns the present code of what has not changed, and first versions. */
  begin(): void {
    for (const { step } of this.done) {
      if (!this.#hasChanged(step)) this.accept(step.name);
      else if (!this.#isOtherWork(step) && !this.#skipsFirstVersion(step))
        step.version ??= this.stepOf(step.name)?.version;
    }
  }

  accept(name: string): void {
    const [each, now] = [this.done.find(({ step }) => step.name === name), this.stepOf(name)];
    if (each !== undefined && now !== undefined) each.step = { ...now };
    for (const { outdates } of this.done) outdates.delete(name);
  }

  /** Only so many stay completed. */
  undo(kept: number): void {
    for (const { before } of this.done.splice(kept).toReversed()) {
      this.owedRows = before.rows ?? this.owedRows;
      this.owedNames = before.names;
    }
  }

  /** The names in the document if only so many stayed completed. */
  namesWith(kept: number): readonly string[] {
    const back = this.done[kept]?.before.names ?? this.owedNames;
    return back === undefined ? this.names : [...back, ...this.#updates];
  }

  restoreRows(): void {
    this.rows = this.owedRows ?? this.rows;
    this.owedRows = undefined;
  }

  restoreNames(): void {
    this.names = this.namesWith(Infinity);
    this.owedNames = undefined;
    this.#updates = [];
  }

  update(name: string): void {
    this.names = [...this.names, name];
    if (this.owedNames !== undefined) this.#updates.push(name);
  }

  /** `mark`: what it has added to document and resource. Without one, somebody has marked it as done. */
  complete(step: Step, mark?: string): void {
    const rows = !step.hasResource ? undefined : mark === undefined ? this.owedRows : this.rows;
    const behind = mark === undefined ? [] : this.steps.slice(this.steps.indexOf(step)).map(({ name }) => name);
    const outdates = new Set(
      behind.filter((name) => this.done.some((each) => each.step.name === name && each.hasRead)),
    );
    this.done.push({ step: { ...step }, hasRead: mark !== undefined, outdates, before: { rows, names: this.names } });
    if (step.hasResource) this.owedRows = undefined;
    if (mark === undefined) return;
    this.names = [...this.names, mark];
    if (step.hasResource) this.rows = [...this.rows, mark];
  }
}
