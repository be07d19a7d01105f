// The jobs module of the nodes in the pipeline workload.
export { catalog, unit } from '@muster/pipeline';
