/* oxlint-disable no-restricted-globals -- a thin shell around the system */
import { digestOf, listenAt, type Sockets } from '../sockets.ts';

let user: string | undefined;

/**
 * The pipe for a name. All users share one namespace and have no ids, so the hash includes user name and home: accounts
 * of two domains may have one name, but not one home.
 */
function pathOf(name: string): string {
  if (user === undefined) {
    const { username, homedir } = process.getBuiltinModule('node:os').userInfo();
    user = `${username}\0${homedir}`;
  }
  return `\\\\.\\pipe\\muster-${digestOf(`${user}\0${name}`)}`;
}

/** Local sockets on Windows, as named pipes. libuv asks for the first instance of a pipe, which Windows refuses while another one exists. */
export const sockets: Sockets = {
  pathOf,
  listen: (server, name) => listenAt(server, pathOf(name)),
};
