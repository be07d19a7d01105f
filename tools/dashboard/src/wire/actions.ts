// What server and page both know about actions.

const ofNodes = ['kill', 'drain', 'reload', 'log-level'] as const;

/** These need an operator of the nodes. All other actions need the cluster of a service. */
export type NodeAction = (typeof ofNodes)[number];

export function isOfNodes(action: string): action is NodeAction {
  return (ofNodes as readonly string[]).includes(action);
}

/** Why a visitor cannot take the actions of each kind. Undefined: they can. */
export interface Refusals {
  readonly nodes?: string | undefined;
  readonly service?: string | undefined;
}
