/** For npm, whose registry may need the authorities that `scripts/run.mjs` hides from all other processes. */
export const forRegistry = {
  NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? process.env['REGISTRY_CA_CERTS'],
};
