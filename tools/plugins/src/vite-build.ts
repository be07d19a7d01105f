// Learns from Vite when a build begins and ends, whichever framework drives it.
import { beginBuild, callers, forgetBuild } from 'muster/internal';

interface ViteConfig {
  readonly command: string;
  /** Set if the build has several environments. */
  readonly builder?: object;
  readonly plugins: object[];
}

/** Whether Vite's command or another package has called Vite, and not the project's own code. */
function isCalledByFramework(): boolean {
  const frames = callers().filter((frame) => frame.includes('/'));
  const vite = frames.findLastIndex((frame) => /\/node_modules\/(rolldown-)?vite\/(?!.*\/cli\.js)/.test(frame));
  return frames[vite + 1]?.includes('/node_modules/') === true;
}

/** Tells the threads and processes of a build that they are such. */
export class BuildNotice {
  /** Whether the plugin was asked about a build that has not ended. */
  #isExpected = false;
  #isApp = false;
  #isByProgram = false;
  #command = '';
  #endBuild: (() => void) | undefined;

  readonly hooks: object = {
    apply: (_: unknown, { command }: ViteConfig): boolean => {
      this.#isExpected ||= command === 'build';
      return true;
    },
    buildApp: { order: 'pre', handler: ({ config }: { readonly config: ViteConfig }) => this.#beginApp(config) },
    buildStart: { order: 'pre', handler: () => this.#begin() },
  };

  follow({ command, plugins }: ViteConfig): void {
    this.#command = command;
    this.#isByProgram = !isCalledByFramework();
    if (command === 'build') plugins.push(this.#lastPlugin());
    // Astro loads content with a development server before it builds.
    else if (this.#isExpected) beginBuild()();
    else forgetBuild();
  }

  /** Frameworks prerender in hooks that are as late as they can be. */
  #lastPlugin(): object {
    const afterBundle = (): void => {
      if (!this.#isApp) this.#end();
    };
    return {
      name: 'muster:end',
      closeBundle: { order: 'post', sequential: true, handler: afterBundle },
      buildApp: { order: 'post', handler: () => this.#end() },
    };
  }

  #beginApp({ builder }: ViteConfig): void {
    this.#isApp = builder !== undefined;
    this.#begin();
  }

  #begin(): void {
    if (this.#command === 'build') this.#endBuild ??= beginBuild(this.#isByProgram);
  }

  #end(): void {
    this.#endBuild?.();
    this.#endBuild = undefined;
    this.#isExpected = false;
    this.#isApp = false;
  }
}
