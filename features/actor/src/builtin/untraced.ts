import { untraced } from '@muster/base';

interface Handle {
  call(...message: never[]): unknown;
  stream?(...message: never[]): unknown;
}

/** Wraps the handle of a built-in actor, so that its messages appear in no trace. */
export function untracedActor<Actor extends Handle>(actor: Actor): Pick<Actor, keyof Handle & keyof Actor> {
  return {
    call: (...message: never[]) => untraced(() => actor.call(...message)),
    stream: (...message: never[]) => untraced(() => actor.stream?.(...message)),
  } as Actor;
}
