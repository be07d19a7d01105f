// Counts the rows of a pipeline that this process has put, claimed and failed on.
import { shortened } from '@muster/base/text';
import { shared } from '@muster/metrics';

/** Shortens a name for use as a label value. */
export const labelOf = (name: string): string => shortened(name, 100);

/** Adds rows to the metrics of this process. */
export const rowMetrics: {
  put(partition: string, rows: number): void;
  claimed(partition: string, task: string, rows: number): void;
  failed(partition: string, task: string, rows: number): void;
} = {
  put: (partition, rows) => shared.counter('muster_batch_rows_put_total').of(labelOf(partition)).add(rows),
  claimed: (partition, task, rows) =>
    shared.counter('muster_batch_rows_claimed_total').of(labelOf(partition), labelOf(task)).add(rows),
  failed: (partition, task, rows) =>
    shared.counter('muster_batch_rows_failed_total').of(labelOf(partition), labelOf(task)).add(rows),
};
