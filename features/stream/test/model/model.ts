// The promises of docs/guides/streams.md, for one topic. The model hears what a program does and sees, in the order in which it happens,
// and notes each promise that is broken. It knows nothing of brokers, and imports nothing of what it judges.

export interface Settings {
  /** The groups that producers name. They are never removed. */
  readonly groups: readonly string[];
  readonly attempts: number;
  readonly behind: number;
  /** Acknowledged events are kept for longer than the program runs. */
  readonly keeps: boolean;
  /** Producers that run side by side. A successor takes the place of one. */
  readonly places: number;
}

/** Where a group begins: with new events, the oldest one, or at an event. */
export type Start = 'new' | 'oldest' | number;

/** `break` leaves a loop. */
export type Decision = 'acknowledge' | 'retry' | 'reject' | 'break';

export interface Letter {
  readonly n: number;
  readonly group: string;
  readonly attempts: number;
  readonly error: string;
  readonly hasValue: boolean;
}

/** Events are numbered in the order of their `send`. */
interface Sent {
  readonly n: number;
  readonly producer: string;
  fate: 'unknown' | 'accepted' | 'refused';
  /** The guide names a reason for which its value may be left in the store. */
  mayStay: boolean;
  /** Its send was open when the broker failed. So it may be stored twice, the second time behind later events. */
  mayRepeat: boolean;
}

/** What one group has to do with one event. */
interface Claim {
  readonly event: Sent;
  /** Whether the group gets the event, if that is accepted. */
  due: 'must' | 'may' | 'never';
  /** A `retried` event has lost its place in the order. */
  state: 'waiting' | 'retried' | 'held' | 'settled';
  holder?: string;
  /** Bounds of the attempt of its next delivery. */
  least: number;
  most: number;
  /** A decision may have been lost, so it can come twice. */
  isShaken: boolean;
  /** Another member may have fetched it, so later ones can overtake it. */
  isLoose: boolean;
  isAcknowledged: boolean;
  /** The attempts after which it was given up. */
  readonly burials: number[];
  letters: number;
}

interface Group {
  readonly claims: Map<number, Claim>;
  readonly members: Set<string>;
  readonly skips: (n: number) => boolean;
  /** A member has vanished, with whatever it had fetched. */
  hasCrashed: boolean;
  /** False until its first consumer is open, and again when it is being removed. */
  exists: boolean;
}

export class Model {
  /** The promises that were broken. */
  readonly broken: string[] = [];
  readonly #settings: Settings;
  readonly #events: Sent[] = [];
  readonly #groups = new Map<string, Group>();
  #ended = 0;
  #isBrokerAway = false;
  #hasBrokerFailed = false;
  #isStoreAway = false;

  constructor(settings: Settings) {
    this.#settings = settings;
    for (const name of settings.groups) {
      this.creating(name, 'new', () => false);
      this.created(name, 'new');
    }
  }

  expect(holds: boolean, text: string): void {
    if (!holds) this.broken.push(text);
  }

  // Producers

  /** @returns the number of the event */
  sending(producer: string): number {
    const event: Sent = {
      n: this.#events.length,
      producer,
      fate: 'unknown',
      mayStay: false,
      mayRepeat: this.#isBrokerAway,
    };
    this.#events.push(event);
    for (const group of this.#groups.values()) this.#add(group, event, group.exists ? 'must' : 'may');
    return event.n;
  }

  accepted(n: number): void {
    this.#event(n).fate = 'accepted';
    const { groups, behind, places } = this.#settings;
    // Producers that look at the same moment each find the same space.
    for (const name of this.#hasBrokerFailed ? [] : groups)
      this.expect(this.owed(name).length <= behind * places, `Backpressure: ${name} is more than ${behind} behind.`);
  }

  /** The send has failed, or was filtered out, and says that nothing will arrive. */
  refused(n: number): void {
    this.#event(n).fate = 'refused';
    for (const { claims } of this.#groups.values())
      this.expect(claims.get(n)?.holder === undefined, `Refusal: ${n} has arrived, although its send was refused.`);
  }

  /** Nobody will learn whether it was accepted. If not, its value goes after an hour. */
  abandoned(n: number): void {
    this.#event(n).mayStay ||= this.#event(n).fate === 'unknown';
  }

  /** The producer in one of the places begins to end the topic. */
  ending(): void {
    this.#ended += 1;
  }

  // Groups. A consumer without a group is a group of its own.

  creating(name: string, start: Start, skips: (n: number) => boolean): void {
    const group: Group = { claims: new Map(), members: new Set(), skips, hasCrashed: false, exists: false };
    this.#groups.set(name, group);
    for (const event of this.#events) {
      const isBefore = start === 'new' ? event.fate === 'accepted' : this.#isBefore(event, start) && !event.mayRepeat;
      this.#add(group, event, isBefore ? 'never' : 'may');
    }
  }

  /** A group that begins in the past gets at least what is surely still stored. */
  created(name: string, start: Start): void {
    const group = this.#group(name);
    group.exists = true;
    if (start === 'new') return;
    for (const claim of group.claims.values()) {
      const { n, producer } = claim.event;
      const isStored = this.#settings.keeps || this.#settings.groups.some((one) => this.#needs(this.#claim(one, n)));
      const first = start === 'oldest' ? undefined : this.#event(start);
      const isInRange = first === undefined || (producer === first.producer && n >= first.n && !first.mayRepeat);
      if (claim.due === 'may' && isStored && isInRange) claim.due = 'must';
    }
  }

  removing(name: string): void {
    this.#group(name).exists = false;
  }

  joining(name: string, member: string): void {
    this.#group(name).members.add(member);
  }

  /** What it holds goes back in order, and that is no attempt. */
  leaving(name: string, member: string): void {
    for (const claim of this.#group(name).claims.values())
      if (claim.state === 'held' && claim.holder === member) claim.state = 'waiting';
  }

  left(name: string, member: string): void {
    const { members, claims } = this.#group(name);
    members.delete(member);
    if (members.size > 0) for (const claim of claims.values()) claim.isLoose = true;
  }

  /** It has died, or may not have reached broker or store when it closed. That counts only for a suspect, so never the first time. */
  vanished(name: string, member: string, leavesValues: boolean): void {
    const group = this.#group(name);
    this.leaving(name, member);
    for (const claim of group.claims.values()) {
      if (group.hasCrashed || this.#hasBrokerFailed) claim.most += 1;
      claim.isShaken ||= claim.holder === member;
      // The copy for a dead letter is a draft.
      claim.event.mayStay ||= leavesValues || claim.burials.length > 0 || this.#mayBeSpent(claim);
    }
    group.hasCrashed = true;
    group.members.delete(member);
  }

  // Consumers

  /** User code gets an event. `values()` does not tell the attempt. @returns the attempt */
  delivered(name: string, member: string, n: number, attempt?: number): number {
    const [group, claim] = [this.#group(name), this.#claim(name, n)];
    const { event, state, least: min, most: max, isShaken } = claim;
    const what = `${n} for ${member}`;
    this.expect(event.fate !== 'refused', `Refusal: ${what} has arrived, although its send was refused.`);
    this.expect(claim.due !== 'never', `Start: ${what} is filtered out, or before the start of its group.`);
    this.expect(isShaken || state === 'waiting' || state === 'retried', `Once: ${what} came while it was ${state}.`);
    if (attempt !== undefined) {
      const isRight = attempt >= (isShaken ? 1 : min) && attempt <= Math.min(max, this.#settings.attempts);
      this.expect(isRight, `Attempts: ${what} has attempt ${attempt}, and not ${min} to ${max}.`);
    }
    if (group.members.size === 1 && !group.hasCrashed && state === 'waiting') {
      const first = [...group.claims.values()].find((one) => this.#isAhead(one, event));
      this.expect(first === undefined, `Order: ${what} came before ${first?.event.n}.`);
    }
    [claim.state, claim.holder] = ['held', member];
    return attempt ?? max;
  }

  /** The first decision about a delivery. `isLate`: its consumer is closing, and may have handed the event back. */
  decided(name: string, n: number, decision: Decision, attempt: number, isLate: boolean): void {
    const claim = this.#claim(name, n);
    const isLast = decision === 'reject' || attempt >= this.#settings.attempts;
    claim.isShaken ||= isLate;
    claim.isLoose ||= claim.isShaken;
    claim.state = 'settled';
    if (decision === 'acknowledge') claim.isAcknowledged = true;
    else if (isLast) {
      claim.burials.push(attempt);
      claim.isShaken ||= this.#isStoreAway;
    } else {
      claim.state = decision === 'break' ? 'waiting' : 'retried';
      claim.least = attempt + 1;
      claim.most += 1;
    }
  }

  /** The store says that the value is gone. */
  missed(name: string, n: number): void {
    this.expect(!this.#protects(name, this.#claim(name, n)), `Objects: the value of ${n} is gone for ${name}.`);
  }

  /** The same in `values()`, which does not say of which event, and counts an attempt. */
  missedOne(name: string): void {
    const claims = [...this.#group(name).claims.values()].filter((claim) => !this.#protects(name, claim));
    this.expect(claims.length > 0, `Objects: a value is gone for ${name}.`);
    for (const claim of claims) Object.assign(claim, { most: Infinity, isShaken: true, isLoose: true });
  }

  /** The accepted events about which the group has yet to decide. */
  owed(name: string): number[] {
    const claims = [...this.#group(name).claims.values()];
    return claims.filter((claim) => claim.event.fate === 'accepted' && this.#needs(claim)).map(({ event }) => event.n);
  }

  /** `before`: what was owed when the question was asked. */
  mayBeBehind(name: string, before: readonly number[], behind: number): boolean {
    const min = this.owed(name).filter((n) => before.includes(n)).length;
    return (behind >= min && behind <= this.#events.length) || this.#hasBrokerFailed;
  }

  sawEnd(name: string): void {
    this.expect(this.#ended === this.#settings.places, `The end: ${name} saw it before all producers had ended.`);
    this.expect(this.owed(name).length === 0, `At least once: ${name} saw the end without ${this.owed(name).join()}.`);
  }

  // Broker and store

  brokerIs(state: 'away' | 'back'): void {
    this.#isBrokerAway = state === 'away';
    this.#hasBrokerFailed = true;
    for (const event of this.#events) event.mayRepeat ||= event.fate === 'unknown';
    for (const { claims } of this.#groups.values()) for (const claim of claims.values()) claim.isShaken = true;
  }

  storeIs(state: 'away' | 'back'): void {
    this.#isStoreAway = state === 'away';
    // An event stays until its dead letter can be made.
    for (const { claims } of this.#groups.values())
      for (const claim of claims.values()) claim.isShaken ||= claim.burials.length > 0;
  }

  /** The value that the producer has stored is removed. */
  removed(n: number): void {
    const { fate } = this.#event(n);
    if (fate === 'accepted') this.expect(!this.#settings.keeps, `Keep: the value of ${n} was removed.`);
    for (const name of fate === 'accepted' ? this.#groups.keys() : [])
      this.expect(!this.#protects(name, this.#claim(name, n)), `Objects: ${n} was removed before ${name} had it.`);
  }

  // When everything is over

  lettered({ n, group, attempts, error, hasValue }: Letter): void {
    const claim = this.#claim(group, n);
    const what = `the letter of ${n} for ${group}`;
    claim.letters += 1;
    if (!hasValue) this.expect(this.#mayLack(group, claim), `Dead letters: ${what} lacks its value.`);
    if (this.#mayBeSpent(claim)) return;
    this.expect(claim.burials.includes(attempts), `Dead letters: ${what} after ${attempts} attempts has no reason.`);
    this.expect(claim.letters === 1 || claim.isShaken, `Dead letters: ${what} came twice.`);
    this.expect(/^(failed|the loop)/.test(error), `Dead letters: ${what} has the error "${error}".`);
  }

  finished(): void {
    for (const [name, { claims, exists }] of this.#groups)
      for (const { event, due, isAcknowledged, letters, burials, isShaken } of claims.values()) {
        const isOwed = exists && due === 'must' && event.fate === 'accepted';
        this.expect(!isOwed || isAcknowledged || letters > 0, `At least once: ${name} has lost ${event.n}.`);
        this.expect(!exists || isShaken || letters >= burials.length, `Dead letters: ${event.n} of ${name} has none.`);
      }
  }

  /** Whether the store may still have a value, or its copy for a dead letter. */
  mayRemain(n: number, isCopy: boolean): boolean {
    const { mayStay, fate } = this.#event(n);
    return mayStay || (this.#settings.keeps && !isCopy && fate !== 'refused');
  }

  #add(group: Group, event: Sent, due: Claim['due']): void {
    group.claims.set(event.n, {
      event,
      due: group.skips(event.n) ? 'never' : due,
      state: 'waiting',
      least: 1,
      most: 1,
      isShaken: this.#isBrokerAway,
      isLoose: false,
      isAcknowledged: false,
      burials: [],
      letters: 0,
    });
  }

  #isBefore({ n, producer }: Sent, start: 'oldest' | number): boolean {
    return start !== 'oldest' && n < start && producer === this.#event(start).producer;
  }

  /** Whether `claim` must be delivered before `event`. */
  #isAhead(claim: Claim, event: Sent): boolean {
    const isWaiting = claim.state === 'waiting' && !claim.isLoose && claim.event.fate === 'accepted';
    return isWaiting && this.#needs(claim) && this.#isBefore(claim.event, event.n);
  }

  /** Deaths may have used up its attempts. Then it goes to the dead letters without a decision. */
  #mayBeSpent(claim: Claim): boolean {
    return claim.most > this.#settings.attempts;
  }

  #needs(claim: Claim): boolean {
    return claim.due === 'must' && !claim.isAcknowledged && claim.burials.length === 0 && !this.#mayBeSpent(claim);
  }

  /** A value stays for the groups that existed when its event was accepted. */
  #protects(name: string, claim: Claim): boolean {
    return this.#group(name).exists && this.#needs(claim);
  }

  /** Only an event that came twice, or from before its group, can have lost its value. */
  #mayLack(name: string, claim: Claim): boolean {
    const wasSettled = claim.isAcknowledged || claim.burials.length > 1 || this.#mayBeSpent(claim);
    return claim.due !== 'must' || wasSettled || !this.#group(name).exists;
  }

  #event(n: number): Sent {
    return known(this.#events[n], `event ${n}`);
  }

  #group(name: string): Group {
    return known(this.#groups.get(name), `group ${name}`);
  }

  #claim(name: string, n: number): Claim {
    return known(this.#group(name).claims.get(n), `event ${n}`);
  }
}

function known<T>(found: T | undefined, what: string): T {
  if (found === undefined) throw new Error(`The program has no ${what}.`);
  return found;
}
