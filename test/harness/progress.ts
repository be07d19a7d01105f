import { DefaultReporter, type TestModule, type TestSpecification } from 'vitest/node';

/** A run of more files than this gets a line for each tenth of them, and one for each minute. */
const few = 10;

/** The usual reporter, but a large run tells only its progress and its failures, with what the failed tests have printed. */
export class Progress extends DefaultReporter {
  #files = 0;
  #done = 0;
  #toldAt = 0;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    [this.#files, this.#done, this.#toldAt] = [files.length, 0, 0];
    if (files.length > few) this.silent = 'passed-only';
  }

  protected override printTestModule(module: TestModule): void {
    if (this.#files <= few) return super.printTestModule(module);
    // The summary has the details, but it may be many minutes away.
    for (const test of module.children.allTests('failed'))
      this.log(`× ${module.relativeModuleId} > ${test.fullName}\n  ${test.result().errors?.[0]?.message}`);
    for (const part of [module, ...module.children.allSuites()])
      for (const { message } of part.errors()) this.log(`× ${module.relativeModuleId}\n  ${message}`);
    this.#done += 1;
    const seconds = Math.round((performance.now() - this.start) / 1_000);
    const isDue = this.#done % Math.ceil(this.#files / 10) === 0 || seconds >= this.#toldAt + 60;
    // A terminal shows the running files anyway.
    if (this.isTTY || !isDue) return;
    this.#toldAt = seconds;
    this.log(`${this.#done} of ${this.#files} files after ${seconds} s`);
  }
}
