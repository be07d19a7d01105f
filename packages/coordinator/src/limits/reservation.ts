import type { Window, WindowBudget } from './window-budget.ts';

/** One stream's share of the window budget: first a reservation, then a window. */
export class Reservation {
  readonly #budget: WindowBudget;
  #window: Window | undefined;
  #over = false;

  constructor(budget: WindowBudget) {
    this.#budget = budget;
    budget.open(1);
  }

  /** Returns a window for the stream's next attempt. The window of the previous attempt is returned to the budget. */
  window(): Window {
    this.#giveBack();
    this.#window = this.#budget.grant();
    return this.#window;
  }

  /**
   * Returns a wider window for the same attempt, if the budget allows a considerably wider one. `needed`: the window
   * that the round trip to the node requires.
   */
  wider(needed?: Window): Window | undefined {
    const wider = this.#window && this.#budget.widen(this.#window, needed);
    if (wider !== undefined) this.#window = wider;
    return wider;
  }

  /** May be called twice. */
  end(): void {
    if (this.#over) return;
    this.#over = true;
    this.#giveBack();
    this.#budget.close(1);
  }

  #giveBack(): void {
    if (this.#window !== undefined) this.#budget.giveBack(this.#window);
    this.#window = undefined;
  }
}
