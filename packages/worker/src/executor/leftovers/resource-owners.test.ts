import { describe, expect, it } from 'vitest';
import { ResourceOwners } from './resource-owners.ts';

const ended = { title: 'the job "old"', isOver: true };
const open = { holder: ended, what: 'a timer', isOpen: () => true };

/** The time of the first look that finds something, with one every 100 ms. */
function foundAt(owners: ResourceOwners, isIdle: boolean, before: (now: number) => void = () => undefined) {
  for (let now = 0; now < 10_000; now += 100) {
    before(now);
    if (owners.poll(now, isIdle) !== undefined) return now;
  }
  return 'never';
}

function having(resource: Parameters<ResourceOwners['add']>[0]): ResourceOwners {
  const owners = new ResourceOwners();
  owners.add(resource);
  return owners;
}

describe('Something that a job has started', () => {
  it('is a leftover at the third poll after the job has ended', () => {
    expect([having(open).left(), foundAt(having(open), false)]).toEqual(['the job "old" left a timer behind', 200]);
  });

  it.each([
    ['its job is running', { holder: { title: 'new', isOver: false } }],
    ['it is closed', { isOpen: () => false }],
    ['it is unreferenced', { counts: () => false }],
  ])('is none if %s', (_, differences) => {
    const owners = having({ ...open, ...differences });
    expect([owners.left(), foundAt(owners, true)]).toEqual([undefined, 'never']);
  });

  it('has its grace only beside other jobs, unless it began after its job', () => {
    const [timer, report] = [
      { ...open, grace: 2_000 },
      { ...open, grace: 2_000, isLate: true, isDoubtful: true },
    ];
    const found = [foundAt(having(timer), false), foundAt(having(timer), true), foundAt(having(report), true)];
    expect([found, having(report).left()]).toEqual([[2_000, 200, 2_000], undefined]);
  });
});

describe('Code of an ended job', () => {
  it('may use a connection for as long as its late request may take', () => {
    const owners = having({ ...open, grace: 5_000, isLate: true, isDoubtful: true });
    expect(foundAt(owners, true, () => owners.note(ended, { what: 'reads', isTraffic: true }))).toBe(5_000);
  });

  it.each([
    [[0, 500, 900], 'never'],
    [[0, 500, 1_000], 1_000],
    [[300, 7_000], 7_000],
  ])('that is active at %j ms is found at %s', (moments, expected) => {
    const owners = new ResourceOwners();
    const act = (now: number): unknown => moments.includes(now) && owners.note(ended, { what: 'polls' });
    expect(foundAt(owners, false, act)).toBe(expected);
  });
});
