// Patches that each remove one rule of the protocol from the real code, for `muster-sim --variants`. Each returns a
// function that undoes it.
import { internals as coordinator } from '@muster/coordinator/testing';
import { internals as worker } from '@muster/worker/testing';
import { SimGuardian } from '../machines/sim-guardian.ts';
import { all, override } from '../planted/breaking.ts';
import { plantedBug } from '../planted/planted.ts';

const { GuardianCore, Incarnation } = coordinator;
const { Sessions } = worker;

/** Removes the rules that these planted bugs break, and applies further changes. */
export function without(...names: readonly (string | (() => () => void))[]): () => () => void {
  return () => all(...names.map((name) => (typeof name === 'string' ? plantedBug(name).plant() : name())));
}

/** The guardian does not forward the end of a session. */
export function endIsNotPassedOn(): () => void {
  return override(GuardianCore.prototype, 'told', (real, message, now) => {
    const effects = real(message, now);
    return message.do === 'end' ? effects.filter((effect) => effect.do !== 'send') : effects;
  });
}

/** A guardian that fences a stalled coordinator does not tell it, so the coordinator keeps its incarnation. */
export function stallIsNotSaid(): () => void {
  return override(GuardianCore.prototype, 'tick', (real, now) => {
    return real(now).filter(({ do: what }) => what !== 'say');
  });
}

/** Nodes treat every guardian as the first one. */
export function guardiansAreNotNumbered(): () => void {
  return override(Sessions.prototype, 'guard', (real, incarnation, link, _number, now) =>
    real(incarnation, link, 1, now),
  );
}

/** The end of a lease also ends the incarnation. */
export function endOfLeaseFences(): () => void {
  return override(Sessions.prototype, 'expire', function (real, now) {
    const effects = real(now);
    const lost = effects.flatMap((effect) => (effect.do === 'end' && effect.code === 'lease_lost' ? [effect] : []));
    return [...effects, ...lost.flatMap(({ session }) => this.fence(session.incarnation, noLink, now))];
  });
}

const noLink = -1;

/** A session moves to the link whose request arrives last, even if that link is older. */
export function newestLinkIsTheLastHeard(): () => void {
  return override(Sessions.prototype, 'resuming', function (real, said, now) {
    const session = this.open(said.incarnation);
    if (session !== undefined) session.via = 0;
    return real(said, now);
  });
}

/** Messages of a link go to its last session, even if that has ended. */
export function castsOutliveSessions(): () => void {
  const last = new WeakMap<object, Map<string, ReturnType<InstanceType<typeof Sessions>['current']>>>();
  return override(Sessions.prototype, 'current', function (real, incarnation, link) {
    const mine = last.get(this) ?? new Map<string, ReturnType<InstanceType<typeof Sessions>['current']>>();
    last.set(this, mine);
    const key = `${incarnation} ${link}`;
    const session = real(incarnation, link) ?? mine.get(key);
    mine.set(key, session);
    return session;
  });
}

/** Casts are sent to a node while its session is still being opened. */
export function castsBeforeAcceptance(): () => void {
  return override(Incarnation.prototype, 'node', (real, name) => {
    const found = real(name);
    if (found?.state === 'opening') found.state = 'up';
    return found;
  });
}

/** How long it takes to write a registration, in ms. The jobs are cast meanwhile. */
const afterwards = 20;

/** Jobs are registered after they were cast. */
export function castsThenRegisters(): () => void {
  return all(
    plantedBug('cast-before-registration').plant(),
    override(SimGuardian.prototype, 'send', function (real, message) {
      if (message.do !== 'block') return real(message);
      this.process.clock.after(afterwards, () => real(message));
    }),
  );
}

/** A closing coordinator releases its guardian before its last kills were sent. */
export function closeDoesNotWait(): () => void {
  return override(Incarnation.prototype, 'close', function () {
    for (const node of this.nodes) void node.session.killAll(0);
    this.guardian.release();
    return Promise.resolve();
  });
}
