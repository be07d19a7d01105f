// The API reference: a Markdown page for each public path, which TypeDoc makes of the built type declarations.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import {
  Application,
  Comment,
  Converter,
  IntrinsicType,
  makeRecursiveVisitor,
  PageKind,
  ReflectionKind,
} from 'typedoc';
import { load, MarkdownPageEvent, ModuleRouter } from 'typedoc-plugin-markdown';
import ts from 'typescript';
import { publicPaths, root } from './contents.mjs';

/** Writes the pages into `out`. `scratch` is an empty folder beside it. Returns a function that finds the address of a name of a path. */
export async function writeApi(out, scratch) {
  const paths = publicPaths();
  const files = paths.map((path) => writeEntry(path, scratch));
  const program = programOf(files);
  const outputs = [{ name: 'markdown', path: out }];
  const app = await Application.bootstrapWithPlugins({ ...settings, plugin: [load], outputs }, []);
  app.renderer.defineRouter('paths', PathRouter);
  app.options.setValue('router', 'paths');
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => addUnexported(context), 1_000);
  app.renderer.on(MarkdownPageEvent.END, (page) => void (page.contents = shortened(page.contents)));
  const project = app.converter.convert(
    paths.map(({ id }, at) => ({ displayName: id, program, sourceFile: program.getSourceFile(files[at]) })),
  );
  const addresses = addressesIn(project, paths);
  for (const path of paths) arrange(project, path);
  await app.generateOutputs(project);
  if (app.logger.hasErrors()) throw new Error('TypeDoc has failed; its messages are above.');
  return (id, name) => addresses.get(`${id} ${name}`);
}

/** By path and name. A name that several paths export stands on the page of one of them. */
function addressesIn(project, paths) {
  const addresses = new Map();
  for (const { id } of paths)
    for (const child of project.getChildByName([id]).children ?? []) {
      const { name, parent } = child.isReference() ? child.getTargetReflectionDeep() : child;
      const { page } = paths.find((path) => path.id === parent.name);
      addresses.set(`${id} ${child.name}`, `/${page}#${anchorOf(name)}`);
    }
  return addresses;
}

const anchorOf = (name) => name.match(/\w+/g).join('-');

const settings = {
  name: 'Muster',
  readme: 'none',
  logLevel: 'Error',
  disableSources: true,
  excludeExternals: true,
  excludeProtected: true,
  excludeInternal: true,
  maxTypeConversionDepth: 16,
  sort: ['source-order'],
  groupOrder: ['Functions', 'Classes', 'Variables', 'Interfaces', 'Type Aliases', 'Constructors', 'Properties', '*'],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  hideGroupHeadings: true,
  expandObjects: true,
  expandParameters: true,
  parametersFormat: 'table',
  typeDeclarationFormat: 'table',
  useCustomAnchors: true,
};

/**
 * The options of several requests are made of other types, such as `RequestOptions & TargetOptions & { … }`. With the tag `@interface`,
 * TypeDoc lists all their fields in one place. It would leave out those that only some members of a union have, as in `MergeBy`.
 */
function programOf(files) {
  const options = {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ESNext,
    strict: true,
    types: ['node'],
    customConditions: ['@muster/source'],
    allowImportingTsExtensions: true,
    noEmit: true,
  };
  const host = ts.createCompilerHost(options);
  const composed = /\/\*\*(?=(?:[^*]|\*(?!\/))*\*\/\s+export type \w+Options\b.* = (?:Omit<|\w+ &)(?!.*MergeBy))/g;
  host.getCurrentDirectory = () => root;
  host.readFile = (file) => {
    const text = ts.sys.readFile(file);
    return file.includes('/packages/coordinator/') ? text?.replaceAll(composed, '/** @interface') : text;
  };
  return ts.createProgram(files, options, host);
}

/** A module with the names of a path. */
function writeEntry({ id, source, names, page }, folder) {
  const from = (file) => JSON.stringify(join(root, file).replace(/\.ts$/, '.js'));
  // `muster` adds `start` and `local` to the class. They get entries of their own.
  const own = id === 'muster' ? names.filter((name) => name !== 'Cluster') : names;
  const lines = [`export { ${own.join(', ')} } from ${from(source)};`];
  if (id === 'muster')
    lines.push(
      `export { Cluster } from ${from('packages/muster/src/cluster/cluster.ts')};`,
      `export { startCluster as "Cluster.start" } from ${from('packages/muster/src/start/start-cluster.ts')};`,
      `export { localCluster as "Cluster.local" } from ${from('packages/muster/src/local/local-cluster.ts')};`,
    );
  const file = join(folder, `${posix.basename(page, '.md')}.ts`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, lines.join('\n'));
  return file;
}

/** Options, events, results and the like that a public signature names belong in the reference, even if no path exports their type. */
function addUnexported(context) {
  const isWanted = ({ name }) =>
    /(Options|Events|Policy|Limits|Result|Stats|Verbs|Sorting|SortField|RowReader)$/.test(name);
  const { project, programs } = context;
  context.setActiveProgram(programs[0]);
  const seen = new Set();
  for (let size = -1; size !== seen.size;) {
    size = seen.size;
    for (const user of Object.values(project.reflections)) {
      if (seen.has(user)) continue;
      seen.add(user);
      const visitor = makeRecursiveVisitor({ reference: (type) => isWanted(type) && addType(context, type, user) });
      for (const type of [user.type, ...(user.kindOf(ReflectionKind.Class) ? (user.extendedTypes ?? []) : [])])
        type?.visit(visitor);
    }
  }
  context.setActiveProgram(undefined);
}

function addType(context, { name, reflection, symbolId }, user) {
  if (reflection !== undefined || symbolId?.fileName === undefined || symbolId.fileName.includes('node_modules'))
    return;
  const declared = context.program.getSourceFile(symbolId.fileName)?.statements.find((one) => one.name?.text === name);
  if (declared === undefined) return;
  let module = user;
  while (!module.kindOf(ReflectionKind.Module)) module = module.parent;
  context.converter.convertSymbol(context.withScope(module), context.checker.getSymbolAtLocation(declared.name));
}

/** Sorts, and gives the page its first lines. */
function arrange(project, { id, readme, names }) {
  const module = project.getChildByName([id]);
  const byName = (a, b) => a.name.localeCompare(b.name, 'en');
  const elsewhere = (module.children ?? []).filter((child) => child.isReference()).toSorted(byName);
  const text = `Import these names from \`'${id}'\`. [The package's README](/${readme}) introduces them.`;
  module.comment = new Comment([{ kind: 'text', text }, ...linksTo(elsewhere, 'It also exports')]);
  tidy(module, byName);
  for (const child of module.children ?? []) {
    tidy(child, (a, b) => a.flags.isInherited - b.flags.isInherited);
    // The type of a table of codes or metrics repeats its page in docs/reference.
    if (
      child.kindOf(ReflectionKind.Variable) &&
      child.type?.declaration?.children?.every(({ type }) => type?.declaration?.children)
    )
      child.type = new IntrinsicType('object');
    const { summary } = (child.comment ??= new Comment());
    if (!names.includes(child.name.split('.')[0]))
      summary.push({ kind: 'text', text: '\n\nThis name is not exported.' });
    const members = (child.groups ?? [])
      .flatMap((group) => group.children)
      .filter(({ name }) => /^(?!constructor$)\w+$/.test(name));
    if (members.length > 8 && child.kindOf(ReflectionKind.ClassOrInterface))
      summary.push(...linksTo(members, 'It has'));
  }
}

/** A paragraph of a comment: these words, and a link for each name. */
function linksTo(reflections, words) {
  const links = reflections.flatMap((one, at) => [
    { kind: 'text', text: at === 0 ? `\n\n${words} ` : ', ' },
    {
      kind: 'inline-tag',
      tag: '@linkcode',
      text: one.name,
      target: one.isReference() ? one.getTargetReflectionDeep() : one,
    },
  ]);
  return links.length === 0 ? [] : [...links, { kind: 'text', text: '.' }];
}

function tidy(parent, order) {
  const isShown = (child) => !child.isReference() && !(parent.name === 'Cluster' && child.flags.isStatic);
  parent.children = parent.children?.filter(isShown);
  for (const group of parent.groups ?? []) group.children = group.children.filter(isShown).toSorted(order);
  parent.groups = parent.groups?.filter((group) => group.children.length > 0);
}

/** A page for each path, with anchors that stay when other names come and go: `#connect`, `#CallOptions-timeout`. */
class PathRouter extends ModuleRouter {
  buildPages(project) {
    this.fullUrls.set(project, 'index.md');
    return publicPaths().map(({ id, page }) => {
      const model = project.getChildByName([id]);
      const url = posix.basename(page);
      const taken = new Set();
      const place = (reflection, name) => {
        let anchor = anchorOf(name);
        while (taken.has(anchor)) anchor += '-';
        taken.add(anchor);
        this.fullUrls.set(reflection, `${url}#${anchor}`);
        this.anchors.set(reflection, anchor);
      };
      this.fullUrls.set(model, url);
      // Where an exported name and another one are the same, the exported one has come first.
      for (const child of (model.children ?? []).toSorted((a, b) => a.id - b.id)) {
        place(child, child.name);
        for (const member of child.children ?? [])
          if (!member.kindOf(ReflectionKind.Constructor)) place(member, `${child.name}-${member.name}`);
      }
      return { url, kind: PageKind.Reflection, model };
    });
  }
}

/** Only names stay headings, so that outline and search list nothing else. What repeats a signature goes. */
function shortened(page) {
  const [first, ...sections] = page
    .replaceAll(/^\*\*\*$/gm, '')
    .replaceAll('__namedParameters', 'options')
    .replaceAll(/<br \/>|<a id="[^"]*"><\/a> ?/g, ' ')
    .replaceAll(/^> (`static` )?`readonly` /gm, '> $1')
    .replaceAll(/^> (`static` )?`optional` /gm, '> $1')
    .split(/^(?=#{2,6} )/m);
  const short = sections.map((section) => {
    const [, title, body] = /^#+ (.*)\n*([^]*?)\s*$/.exec(section);
    if (/\{#[\w-]+\}$/.test(title)) return section.replace(/^#{4,}/, '###').replace(/\{#([\w-]+)\}$/m, '{: #$1}');
    if (/^(Inherited from|Extended by|Overrides|Implementation of|Implements)$/.test(title)) return '';
    if (
      /^((Type )?Parameters|Type Declaration)$/.test(title) &&
      body.startsWith('|') &&
      !body.includes('| Description |')
    )
      return '';
    if (title === 'Returns' && !body.includes('\n\n')) return '';
    if (body === '' || /^(\w+ Signature|Constructor|Type Literal|Examples?)$/.test(title)) return `${body}\n\n`;
    // A field of a nested object, which is in its parent's signature already.
    if (body.startsWith('> ')) return body.includes('\n\n') ? `${body}\n\n` : '';
    if (title === 'Extends') return `**Extends** ${body.replaceAll('\n-', ',').slice(2)}\n\n`;
    return `**${title}**${title === 'Throws' ? ' ' : '\n\n'}${body}\n\n`;
  });
  return [first, ...short].join('');
}
