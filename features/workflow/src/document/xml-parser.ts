/** Parses XML safely: the parser reads no other file, and limits what entities may add. */
import type { Element } from 'slimdom';
import { parseXmlDocument } from 'slimdom';
import { EngineError } from '../errors.ts';

/** Characters that XML cannot hold. */
// oxlint-disable-next-line no-control-regex -- control characters are what it looks for
export const illegal: RegExp = /[\0-\x08\v\f\x0e-\x1f\ufffe\uffff\p{Cs}]/gu;

export interface ParsedXml {
  readonly top: Element;
  /** Restores the characters that were hidden from the parser. Apply it to each name and text of the elements. */
  readonly plain: (text: string) => string;
}

/** A letter for XML that Unicode never assigns. The code of a hidden character follows it. */
const mask = '\u{efffe}';
const hidden = new RegExp(`${illegal.source}|:|x(?=mlns)|${mask}`, 'gu');
const masked = new RegExp(`${mask}([\\da-f]{5})`, 'gu');

/** @throws EngineError `bad_options` */
export function parsedXml(xml: string | Uint8Array): ParsedXml {
  const whole = typeof xml === 'string' ? xml : decoded(xml);
  // A text in a program often begins with a line break.
  const text = whole.trimStart();
  const skipped = whole.slice(0, whole.length - text.length).split('\n').length - 1;
  if (text === '') throw wrongXml('there is no element');
  refuseExternal(text);
  try {
    return { top: topOf(text, skipped), plain: (each) => each };
  } catch (error) {
    // Names with colons need no namespace here, and earlier builds wrote control characters as they were.
    const other = text.replaceAll(hidden, (char) => mask + char.codePointAt(0)?.toString(16).padStart(5, '0'));
    if (other === text) throw error;
    return { top: topOf(other, skipped), plain: unmasked };
  }
}

function unmasked(text: string): string {
  return text.replaceAll(masked, (_, code: string) => String.fromCodePoint(Number.parseInt(code, 16)));
}

function topOf(text: string, skipped: number): Element {
  try {
    const limits = { entityExpansionThreshold: 2 ** 22, entityExpansionMaxAmplification: 10 };
    return parseXmlDocument(text, limits).documentElement as Element;
  } catch (error) {
    const [why = '', place = ''] = (error as Error).message.split('\n', 2);
    const [, line] = /^At line (\d+)/.exec(place) ?? [];
    throw wrongXml(unmasked(why), line === undefined ? undefined : Number(line) + skipped, error);
  }
}

/** The parser would put nothing in the place of an entity from another file. */
function refuseExternal(text: string): void {
  const external = Array.from(text.matchAll(/<!ENTITY\s+([^\s%<]+)\s+(?:SYSTEM|PUBLIC)/g), ([, name]) => `&${name};`);
  if (external.length === 0 || !text.includes('<!DOCTYPE')) return;
  const used = new Set(text.match(/&[^\s&;]+;/g));
  const entity = external.find((each) => used.has(each));
  if (entity !== undefined) throw wrongXml(`${entity} stands for another file, which is not read; put its text there`);
}

function decoded(bytes: Uint8Array): string {
  const head = Buffer.from(bytes.subarray(0, 200)).toString('latin1');
  const [, named = 'utf-8'] = /^<\?xml[^>]*encoding\s*=\s*["'](?!utf-16)([\w.-]+)/i.exec(head) ?? [];
  const isLittle = head.startsWith('\xff\xfe') || head.startsWith('<\0');
  const encoding = isLittle ? 'utf-16le' : head.startsWith('\xfe\xff') || head.startsWith('\0<') ? 'utf-16be' : named;
  try {
    // Without `stream`, some versions of Node read windows-1252 as Latin-1.
    const decoder = new TextDecoder(encoding, { fatal: true });
    return decoder.decode(bytes, { stream: true }) + decoder.decode();
  } catch (error) {
    throw wrongXml(`its bytes cannot be read as ${encoding}; name its encoding in <?xml … ?>`, undefined, error);
  }
}

export function wrongXml(why: string, line?: number, cause?: unknown): EngineError {
  const detail = `${line === undefined ? 'the XML' : `line ${line} of the XML`}: ${why}`;
  return new EngineError('bad_options', { detail, ...(cause !== undefined && { cause }) });
}
