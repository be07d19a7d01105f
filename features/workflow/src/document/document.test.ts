import { documentSuite } from '../../test/document-suite.ts';
import { Document } from './document.ts';
import { DocumentOwner } from './owner.ts';
import { localPort } from './port.ts';

documentSuite('in this process', () => {
  const owners = new Map<string, DocumentOwner>();
  return {
    open(name) {
      const owner = owners.get(name) ?? new DocumentOwner();
      owners.set(name, owner);
      return new Document(localPort(owner));
    },
  };
});
