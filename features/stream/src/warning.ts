import { warn as warnAs } from '@muster/base';

/** Reports a problem that no caller can receive. Node prints it to stderr, or passes it to listeners of `warning`. */
export function warn(text: string): void {
  warnAs(text, 'MusterStreamWarning');
}
