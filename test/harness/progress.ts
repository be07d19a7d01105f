import { DefaultReporter, type TestModule, type TestSpecification } from 'vitest/node';

/** A run of more files than this gets a line for each tenth of them, and one for each minute. */
const few = 10;

/** The usual reporter, but a large run tells only its progress and its failures, with what the failed tests have printed. */
export class Progress extends DefaultReporter {
  #files = 0;
  #done = 0;
  #minutes: NodeJS.Timeout | undefined;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    [this.#files, this.#done] = [files.length, 0];
    if (files.length <= few) return;
    this.silent = 'passed-only';
    this.#minutes = setInterval(() => this.#tell(), 60_000).unref();
  }

  override onTestRunEnd(...outcome: Parameters<DefaultReporter['onTestRunEnd']>): void {
    clearInterval(this.#minutes);
    super.onTestRunEnd(...outcome);
  }

  protected override printTestModule(module: TestModule): void {
    if (this.#files <= few) return super.printTestModule(module);
    // The summary has the details, but it may be many minutes away.
    for (const test of module.children.allTests('failed'))
      this.log(`× ${module.relativeModuleId} > ${test.fullName}\n  ${test.result().errors?.[0]?.message}`);
    for (const part of [module, ...module.children.allSuites()])
      for (const { message } of part.errors()) this.log(`× ${module.relativeModuleId}\n  ${message}`);
    this.#done += 1;
    if (this.#done % Math.ceil(this.#files / 10) === 0) this.#tell();
  }

  #tell(): void {
    // A terminal shows the running files anyway.
    if (this.isTTY) return;
    const seconds = Math.round((performance.now() - this.start) / 1_000);
    this.log(`${this.#done} of ${this.#files} files after ${seconds} s`);
  }
}
