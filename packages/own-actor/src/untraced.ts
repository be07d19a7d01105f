import { untraced } from '@muster/base';

interface Handle {
  call(...message: never[]): unknown;
  stream?(...message: never[]): unknown;
}

/** The handle of one of Muster's own actors, whose messages are in no trace. */
export function untracedActor<Actor extends Handle>(actor: Actor): Pick<Actor, keyof Handle & keyof Actor> {
  return {
    call: (...message: never[]) => untraced(() => actor.call(...message)),
    stream: (...message: never[]) => untraced(() => actor.stream?.(...message)),
  } as Actor;
}
