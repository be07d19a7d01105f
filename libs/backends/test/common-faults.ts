import { it } from 'vitest';
import { FaultSuite, type Subjects } from './fault-suite.ts';
import { addressOf } from '@muster/rigs/redis-servers';
import type { TestServer } from '@muster/rigs/servers';

/** How to start one kind of server, and how to make it fail. */
export interface ServerKind {
  /** The connector, the log and the event system at a port of this machine. */
  subjects(port: number, timeout?: number): Subjects;
  /** One that keeps its data. */
  server(): Promise<TestServer>;
  /** One that comes back empty. */
  forgetful(): Promise<TestServer>;
  setFull(server: TestServer, is: boolean): Promise<unknown>;
  /** Takes from the subjects a permission that their writes need, or gives it back. */
  setRestricted(server: TestServer, is: boolean): Promise<unknown>;
  /** What errors say. */
  readonly causes: Readonly<Record<'full' | 'restricted', RegExp>>;
}

/** The faults that every kind of server has. Failovers differ, so each kind adds its own. */
export function commonFaults(kind: ServerKind): void {
  it('go on after a restart, and have lost nothing', async () => {
    const server = await kind.server();
    const suite = await FaultSuite.open(kind.subjects(server.port));
    await suite.expectWrites();
    // The consumer begins with the first recovery, and lives through the second restart.
    for (let restarts = 0; restarts < 2; restarts += 1) {
      await suite.writeDuring(() => server.kill().then(() => server.revive()));
      await suite.expectRecovery();
    }
  });

  it('go on after a restart without data', async () => {
    const server = await kind.forgetful();
    const suite = await working(kind.subjects(server.port));
    await server.kill();
    await server.revive();
    suite.forget();
    await suite.expectRecovery();
  });

  it('replace connections that have fallen silent', async () => {
    const server = await kind.server();
    // The first opening takes longest.
    await FaultSuite.open(kind.subjects(server.port));
    const address = await addressOf(server);
    const suite = await working(kind.subjects(address.port, 2_000));
    address.silence();
    await suite.expectRefusal(/answer|silent/);
    await suite.expectRecovery();
    // A connector that closes would wait for the put that it has to undo.
    address.cut();
  });

  it('say that the server is full, can still be read, and go on when it has room', async () => {
    const server = await kind.server();
    const suite = await FaultSuite.open(kind.subjects(server.port));
    await suite.expectWrites();
    await kind.setFull(server, true);
    await suite.expectRefusal(kind.causes.full);
    await suite.expectNothingLost();
    await kind.setFull(server, false);
    await suite.expectRecovery();
  });

  it('name a permission that was taken away, and go on when it is back', async () => {
    const server = await kind.server();
    const suite = await FaultSuite.open(kind.subjects(server.port));
    await suite.expectWrites();
    await kind.setRestricted(server, true);
    await suite.expectLastingRefusal(kind.causes.restricted);
    await kind.setRestricted(server, false);
    await suite.expectRecovery();
  });
}

/** Subjects that have written and read, so that all of their connections are open. */
export async function working(subjects: Subjects): Promise<FaultSuite> {
  const suite = await FaultSuite.open(subjects);
  await suite.expectRecovery();
  return suite;
}
