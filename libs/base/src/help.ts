// Formats the `--help` text of a command for the width of the terminal.

/** The help text of a flag. */
export interface FlagHelp {
  /** The placeholder for its value, such as `FILE`. Absent: it takes none. */
  readonly value?: string;
  /** Empty: the help leaves the flag out. */
  readonly help: string;
  /** The heading above it. Default: `Options`. */
  readonly group?: string;
}

type Row = readonly [name: string, meaning: string];

/** The parts of a `--help`, in their order. */
export interface Help {
  /** The first paragraph. */
  readonly about: string;
  /** The ways to write the command, each with what it does, or with an empty text. */
  readonly forms: Readonly<Record<string, string>>;
  /** Words that are no flags, with their meanings, by heading. */
  readonly terms?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly flags: Readonly<Record<string, FlagHelp>>;
  /** The last paragraphs. */
  readonly notes?: readonly string[];
}

/** Longer lines are hard to read. */
const widest = 120;

/** `columns`: the width of the terminal, which some terminals give as 0. */
export function helpText({ about, forms, terms = {}, flags, notes = [] }: Help, columns?: number): string {
  const width = Math.min(columns || widest, widest);
  const groups = new Map<string, Row[]>(Object.entries(terms).map(([title, rows]) => [title, Object.entries(rows)]));
  const add = (title: string, row: Row): unknown => groups.set(title, [...(groups.get(title) ?? []), row]);
  for (const [name, { value = '', help, group = 'Options' }] of Object.entries(flags))
    if (help !== '') add(group, [`--${name} ${value}`.trim(), help]);
  add('Options', ['--help', 'prints this text']);
  const listed = (rows: readonly Row[], indent: number): string[] =>
    rows.flatMap(([name, meaning]) =>
      meaning !== '' && name.length + 4 <= indent
        ? wrapped(meaning, width, indent, `  ${name}`.padEnd(indent))
        : [...wrapped(name, width, 4, '  '), ...wrapped(meaning, width, indent)],
    );
  const paragraphs = [
    wrapped(about, width, 0),
    listed(Object.entries(forms), 6),
    // A narrow terminal has no room for two columns.
    ...Array.from(groups, ([title, rows]) => [`${title}:`, ...listed(rows, width < 60 ? 6 : 23)]),
    ...notes.map((note) => wrapped(note, width, 0)),
  ];
  return paragraphs.map((lines) => lines.join('\n')).join('\n\n');
}

/** Breaks only at spaces, so that flags and addresses can be copied. `front` begins the first line. */
function wrapped(text: string, width: number, indent: number, front: string = ' '.repeat(indent)): string[] {
  const lines: string[] = [];
  for (const word of text.match(/\S+/g) ?? []) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + word.length < width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push((last === undefined ? front : ' '.repeat(indent)) + word);
  }
  return lines;
}
