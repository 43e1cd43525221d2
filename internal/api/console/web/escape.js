// Bytes as text that can be read, copied and typed. Invisible ones are escaped like in redis-cli: \x00 \r \n \\ \"

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true }); // keep a byte-order mark

const names = { a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13, '"': 34, "'": 39, '/': 47, '\\': 92 };
const written = new Map([...'abtnr"\\'].map((name) => [names[name], `\\${name}`])); // escapes with a name in redis-cli

export const hex = (byte) => byte.toString(16).padStart(2, '0');

// characterAt returns the UTF-8 character that begins at a byte, or nothing if there is none.
function characterAt(bytes, at) {
  const lead = bytes[at];
  if (lead < 0x80) return String.fromCharCode(lead);
  if (lead < 0xc2 || lead > 0xf4) return '';
  const size = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  const text = decoder.decode(bytes.subarray(at, at + size));
  return at + size <= bytes.length && /^.$/su.test(text) ? text : '';
}

const seen = (character) => character === ' ' || !/[\p{C}\p{Z}]/u.test(character);

// escape writes bytes as text, from which parse returns the same bytes. Characters in kept are not escaped.
export function escape(bytes, kept = '') {
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const character = characterAt(bytes, at);
    if (character && (kept.includes(character) || (!written.has(bytes[at]) && seen(character)))) {
      text += character;
      at += bytes[at] < 0x80 ? 1 : encoder.encode(character).length;
    } else {
      text += written.get(bytes[at]) ?? `\\x${hex(bytes[at])}`;
      at++;
    }
  }
  return text;
}

// parse returns the bytes of a text with escapes. It also accepts those of JSON and Go, \u200f.
export function parse(text) {
  const bytes = [];
  const add = (part) => {
    for (const byte of encoder.encode(part)) bytes.push(byte);
  };
  let at = 0;
  for (const found of text.matchAll(/\\x([\da-f]{2})|((?:\\u[\da-f]{4})+)|\\(.?)/gis)) {
    const [all, byte, units, name] = found;
    if (found.index > at) add(text.slice(at, found.index));
    at = found.index + all.length;
    if (byte) bytes.push(parseInt(byte, 16));
    else if (units) add(String.fromCharCode(...units.slice(2).split(/\\u/i).map((unit) => parseInt(unit, 16))));
    else if (Object.hasOwn(names, name)) bytes.push(names[name]);
    else throw new Error(`Unknown escape \\${name}: write \\\\ for a backslash, and \\x00 for a byte.`);
  }
  add(text.slice(at));
  return Uint8Array.from(bytes);
}

// Key is a key or a pattern in a database, in three forms: as bytes, as people read and type it, and percent-encoded.
export class Key {
  constructor(bytes, database = 0) {
    this.database = database;
    this.bytes = bytes;
    const escaped = escape(bytes);
    // A key that could be misread is in quotes, as in redis-cli.
    this.text = /^[^\\\s"']+$/.test(escaped) ? escaped : `"${escaped}"`;
    this.name = Array.from(bytes, (byte) => {
      const character = String.fromCharCode(byte);
      return /[\w.:-]/.test(character) ? character : `%${hex(byte)}`;
    }).join('');
    this.query = `key=${this.name}&database=${database}`;
  }

  // typed returns the key for what somebody typed: plain text, or escapes in quotes.
  static typed(text, database) {
    if (!text.startsWith('"')) return new Key(encoder.encode(text), database);
    if (!/^"(?:[^"\\]|\\.)*"$/s.test(text)) {
      throw new Error('Unbalanced quotes. In a quoted name, write a quote as \\".');
    }
    return new Key(parse(text.slice(1, -1)), database);
  }
}
