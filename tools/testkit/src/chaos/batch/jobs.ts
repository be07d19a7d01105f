// The jobs module of the nodes that keep a batch.
export { catalog, unit } from '@muster/pipeline';
